package webui

import "github.com/starling-swarm/starling/client"

var leftoverKinds = map[string]string{
	"profile":      msg("Changed your profile"),
	"setting":      msg("Changed a setting"),
	"contact":      msg("Added, changed or removed a contact"),
	"block":        msg("Blocked or unblocked"),
	"verification": msg("Marked a contact as verified"),
	"username":     msg("Changed or looked up a username"),
	"scheduled":    msg("Scheduled a message"),
	"device":       msg("Linked a device or sent it the history"),
	"push":         msg("Redirected notifications"),
	"backup":       msg("May have turned the backup on"),
	"phrase":       msg("Showed and erased the recovery phrase"),
	"link":         msg("May know an open group link"),
}

var settingTitles = map[string]string{
	"calls": msg("Calls"), "quiet": msg("Extra privacy"), "receipts": msg("Read receipts"),
	"requests": msg("Message requests"), "typing": msg("Typing indicators"),
}

// shownLeftover is a change of a former device, in words.
type shownLeftover struct {
	client.Leftover
	What string
}

// maxUnfolded is the number of changes of one kind that the review lists without folding them.
const maxUnfolded = 3

// leftoverSection holds the changes of one kind.
type leftoverSection struct {
	What    string
	Changes []shownLeftover
	Folded  bool
}

// Leftovers returns the changes that the user has yet to review. Those that give access come first, and are never folded.
func (p *page) Leftovers() (out []leftoverSection, err error) {
	all, err := p.Devices()
	for i, l := range all.Leftovers {
		if i == 0 || l.Kind != all.Leftovers[i-1].Kind {
			out = append(out, leftoverSection{What: p.T(leftoverKinds[l.Kind])})
		}
		if l.Kind == "setting" {
			l.Name = p.T(settingTitles[l.Name])
		}
		s := &out[len(out)-1]
		s.Changes = append(s.Changes, shownLeftover{l, s.What})
		s.Folded = len(s.Changes) > maxUnfolded && !l.GivesAccess()
	}
	return out, err
}
