package view

import (
	"fmt"
	"io"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

var leftoverKinds = map[string]string{
	"profile":      "changed your profile",
	"setting":      "changed a setting",
	"contact":      "added, changed or removed a contact",
	"block":        "blocked or unblocked",
	"verification": "marked as verified",
	"username":     "changed or looked up a username",
	"scheduled":    "scheduled a message",
	"phrase":       "showed and erased the recovery phrase",
	"device":       "linked a device or sent it the history",
	"push":         "redirected notifications",
	"backup":       "may have turned the backup on",
	"link":         "may know an open group link",
}

// LeftoverText says in one line what a former device did.
func LeftoverText(l client.Leftover) string {
	text := leftoverKinds[l.Kind]
	if l.Open {
		text += " (waits for your answer)"
	} else if l.Undone {
		text += " (undone)"
	}
	if l.Name != "" {
		text += ": " + refs.Say(l.Name)
	}
	return text
}

// IntruderQuestion is the question of client.Devices.AsksAboutIntruder.
const IntruderQuestion = "Did somebody else have your account? Until you answer, the more private of each setting applies, " +
	"and scheduled messages are held."

// WriteReview prints what former devices have left for the user to decide, if anything. self is the command prefix for hints.
func WriteReview(w io.Writer, st render.Style, ds client.Devices, self string) {
	if len(ds.Leftovers) > 0 {
		fmt.Fprintf(w, "\n%s Changes by a former device:\n", st.Yellow("!"))
		for _, l := range ds.Leftovers {
			fmt.Fprintln(w, "   ", LeftoverText(l))
		}
		if !ds.AsksAboutIntruder {
			fmt.Fprintf(w, "  Undo those that were not yours. Then: %s device reviewed\n", self)
		}
	}
	if ds.AsksAboutIntruder {
		fmt.Fprintf(w, "\n%s %s\n", st.Yellow("!"), IntruderQuestion)
		fmt.Fprintf(w, "  %s device reviewed --only-me    # keep the changes\n", self)
		fmt.Fprintf(w, "  %s device reviewed --intruder   # undo them\n", self)
	}
	if ds.BackupAbandoned {
		fmt.Fprintf(w, "\n%s ", st.Yellow("!"))
		writeAbandoned(w, self)
	} else if ds.BackupPaused {
		fmt.Fprintf(w, "\n%s ", st.Yellow("!"))
		writePaused(w, self)
	}
}

func writePaused(w io.Writer, self string) {
	fmt.Fprintf(w, "The backup is on but paused, because a former device turned it on. Was that you?\n"+
		"  %[1]s backup on    # yes: whoever has your phrase can then read all your messages\n"+
		"  %[1]s backup off   # no: erase it\n", self)
}

// BackupState says whether the history backup is on.
func BackupState(b client.Backup) string {
	switch {
	case b.Abandoned:
		return "on, but no device can write it"
	case b.Paused:
		return "on but paused"
	case b.On:
		return "on"
	}
	return "off"
}

// answersRemoval reports whether a notice repeats what the commands that remove devices print themselves.
func answersRemoval(e client.Event) bool {
	r := fault.ReasonOf(e.Cause)
	return r != nil && (r.ID == reason.BackupOn || r.ID == reason.BackupOff || r.ID == reason.Leftovers)
}
