package webui

import (
	"cmp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
)

// maxSelected bounds the work of rendering a selection.
const maxSelected = 100

// toggleSelected adds a message to the selection or removes it. Without a message it ends the selection.
func (k *call) toggleSelected(v *view) {
	v.openDialog("", nil)
	ref := k.args.Get("message")
	switch i := slices.Index(v.Selected, ref); {
	case ref == "":
		v.Selected = nil
	case i >= 0:
		v.Selected = slices.Delete(v.Selected, i, i+1)
	case len(v.Selected) == maxSelected:
		k.toast(k.T("You cannot select more messages at once"))
	default:
		v.Selected = append(v.Selected, ref)
	}
}

// selection is the messages that a dialog or the bar of selected messages acts on.
type selection struct {
	Messages    []*bubble // in the order of the conversation
	Text        string    // for the clipboard; it may be pasted into a chat, so it has no nicknames
	CanForward  bool
	ForEveryone bool // all can be deleted for everyone
}

// Selection returns the message with a reference or, for "", the selected ones. Errors: NotFound if none is left.
func (p *page) Selection(ref string) (s selection, err error) {
	wanted := p.Selected
	if ref != "" {
		wanted = []string{ref}
	}
	for _, ref := range wanted {
		if b, err := p.Message(ref); err == nil {
			s.Messages = append(s.Messages, b)
		}
	}
	if len(s.Messages) == 0 || p.Current == nil {
		return s, client.ErrNotFound
	}
	slices.SortFunc(s.Messages, func(a, b *bubble) int {
		return cmp.Or(a.SentAt.Compare(b.SentAt), cmp.Compare(a.Seq, b.Seq))
	})
	s.CanForward, s.ForEveryone = true, p.Current.Type != "self"
	var texts []string
	for _, b := range s.Messages {
		s.CanForward = s.CanForward && !b.Deleted && !b.Request
		s.ForEveryone = s.ForEveryone && !b.Deleted && (b.Mine || p.Current.IsModerator())
		texts = append(texts, p.ownName(p.Conversation, b.From)+": "+cmp.Or(b.Text, b.Summary()))
	}
	s.Text = strings.Join(texts, "\n")
	return s, nil
}

// forEachMessage repeats an action for each argument "message". A message that is done leaves the selection, so
// that a second attempt after a failure does not repeat it.
func forEachMessage(action func(*call) error) func(*call) error {
	return func(k *call) error {
		for _, ref := range k.args["message"] {
			k.args.Set("message", ref)
			if err := action(k); err != nil {
				return err
			}
			k.then(func(v *view) { v.Selected = slices.DeleteFunc(v.Selected, func(s string) bool { return s == ref }) })
		}
		return nil
	}
}
