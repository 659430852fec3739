package view

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// shortFileID returns the reference to an attachment for commands.
func shortFileID(m client.Message, i int) string {
	return fmt.Sprintf("%s.%d", sessionapi.ShortRef(m), i+1)
}

// WriteAttachments prints a message's link preview and attachments, in lines that message text cannot
// imitate. If draw is not nil, it draws the preview pictures.
func WriteAttachments(w io.Writer, st render.Style, m client.Message, now time.Time, draw func(io.Writer, []byte)) {
	if m.Link != nil {
		title := render.Printable(refs.Say(render.Shorten(m.Link.Title, 80)))
		fmt.Fprintln(w, "  "+st.Dim("· link "+title+"  according to the sender"))
		if draw != nil && len(m.Link.Picture) > 0 {
			draw(w, m.Link.Picture)
		}
	}
	for i, a := range m.Attachments {
		line := st.Dim("· file " + File(a) + "  #" + shortFileID(m, i))
		if !a.Downloaded && !a.ExpiresAt.IsZero() {
			line += "  " + st.Dim(Availability(a, now))
		}
		if len(a.Waveform) > 0 && !m.Mine && !m.Played {
			line += " " + st.Yellow("not played")
		}
		fmt.Fprintln(w, "  "+line)
		if draw != nil && len(a.Preview) > 0 {
			draw(w, a.Preview)
		}
	}
}

// File describes an attachment in one line.
func File(a client.Attachment) string {
	line := refs.Say(a.Name) + "  " + render.Size(int64(a.Size))
	switch {
	case a.Duration > 0:
		line += "  " + a.Duration.Round(time.Second).String()
	case a.Width > 0 && a.Height > 0:
		line += fmt.Sprintf("  %d × %d", a.Width, a.Height)
	}
	if len(a.Waveform) > 0 {
		line += "  " + waveform(a.Waveform)
	}
	return render.Printable(line)
}

// Availability says whether a file is on this device, or else when it expires on the nodes.
func Availability(a client.Attachment, now time.Time) string {
	switch {
	case a.Downloaded:
		return "downloaded"
	case a.InBackup:
		return "in the backup"
	case a.ExpiresAt.After(now):
		return "expires " + render.Until(a.ExpiresAt, now)
	}
	return "expired"
}

// waveform draws loudness, 0 to 255, with a cell for two values.
func waveform(values []byte) string {
	var b strings.Builder
	for pair := range slices.Chunk(values, 2) {
		b.WriteRune([]rune("▁▂▃▄▅▆▇█")[slices.Max(pair)/32])
	}
	return b.String()
}

// WriteAttachmentTable prints the files of messages.
func WriteAttachmentTable(w io.Writer, of []client.Message, now time.Time) {
	t := render.NewTable("ID", "SENT", "FROM", "SIZE", "NAME", "STATE")
	for _, m := range of {
		from := nameCell(m.FromName, m.FromNamesake, m.From.String())
		switch {
		case m.Mine:
			from = "me"
		case from == "":
			from = refs.ShortAccount(m.From)
		}
		for i, a := range m.Attachments {
			t.Row(shortFileID(m, i), render.Clock(m.SentAt, now), from, render.Size(int64(a.Size)), a.Name,
				Availability(a, now))
		}
	}
	t.Write(w)
}
