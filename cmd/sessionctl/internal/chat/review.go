package chat

import (
	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

// ReviewNote returns the note with which chat starts if former devices have left something to decide, or "".
func ReviewNote(all client.Devices) string {
	switch {
	case all.AsksAboutIntruder:
		return "did somebody else have your account? Answer under Account, Devices"
	case all.BackupAbandoned:
		return "no device writes the backup: run sessionctl backup status"
	case all.BackupPaused:
		return "the backup is paused: answer under Account, Devices"
	case len(all.Leftovers) > 0:
		return "review a former device's changes under Account, Devices"
	}
	return ""
}

// reviewRows asks about an intruder and a paused backup, and lists the changes of former devices.
func (m *Model) reviewRows(all client.Devices) (out []row) {
	if all.AsksAboutIntruder {
		out = append(out, row{left: "Did somebody else have your account?", head: true},
			m.does("No, only me", "keeps the changes", change(m.svc.DismissLeftovers, sessionapi.DeviceReviewRequest{OnlyMe: true})),
			m.does("Yes", "undoes them", change(m.svc.DismissLeftovers, sessionapi.DeviceReviewRequest{Intruder: true})),
			row{})
	}
	if all.PhraseUnsaved {
		out = append(out, row{left: view.UnsavedPhrase(all)}, row{})
	}
	if all.BackupPaused {
		out = append(out, row{left: "A former device turned the backup on. Was that you?", head: true},
			m.confirms("Turn it off", "it was not me", "Erase the backup?", change(m.svc.BackupOff, none)),
			m.confirms("Back up my messages", "it was me", "Let whoever has your phrase read all messages?",
				change(m.svc.BackupOn, none)),
			row{})
	}
	if len(all.Leftovers) == 0 {
		return out
	}
	out = append(out, row{left: "Changes by a former device", head: true})
	for _, l := range all.Leftovers {
		out = append(out, row{left: view.LeftoverText(l)})
	}
	return append(out, m.does("Clear this list", "undoes nothing", change(m.svc.DismissLeftovers, sessionapi.DeviceReviewRequest{})), row{})
}
