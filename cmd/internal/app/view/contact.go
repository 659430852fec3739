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
	"github.com/starling-swarm/starling/internal/cli"
)

// WriteContacts lists contacts.
func WriteContacts(w io.Writer, contacts []client.Contact, zone *time.Location) {
	if len(contacts) == 0 {
		fmt.Fprintln(w, "no contacts yet")
		return
	}
	t := render.NewTable("NAME", "THEIR NAME", "STATUS", "ACCOUNT", "")
	names := nameCells(len(contacts), func(i int) (string, bool, string) {
		unmarked := contacts[i]
		unmarked.Namesake = false
		return refs.ContactName(unmarked), contacts[i].Namesake, unmarked.ID.String()
	})
	for i, p := range contacts {
		name := names[i]
		var status []string
		if !p.Approved && !p.Blocked {
			status = append(status, "request")
		}
		if p.Blocked {
			status = append(status, "blocked")
		}
		if p.Verified {
			status = append(status, "verified")
		}
		if p.Contested {
			status = append(status, "not written to")
		}
		if n := len(p.Events); n > 0 {
			status = append(status, p.Events[n-1].Kind+" "+p.Events[n-1].At.In(zone).Format("2006-01-02"))
		}
		if status == nil {
			status = []string{"contact"}
		}
		t.Row(name, refs.Cell(p.Name), strings.Join(status, ", "), p.ID.String(), handle(p))
	}
	t.Write(w)
}

// handle returns a verified username for the column after the account ID, which no other text can reach.
func handle(p client.Contact) string {
	if p.Username == "" {
		return ""
	}
	return "@" + p.Username
}

// WriteRequests lists message requests.
func WriteRequests(w io.Writer, requests []client.Request, now time.Time) {
	if len(requests) == 0 {
		fmt.Fprintln(w, "no requests")
		return
	}
	t := render.NewTable("NAME", "MESSAGES", "LAST", "", "ACCOUNT", "")
	for _, r := range requests {
		name := refs.Cell(r.Contact.Name)
		switch {
		case !r.Claimed && r.Contact.Namesake:
			name += " (not your contact)"
		case r.Claimed:
			name = "claims to be " + refs.Cell(refs.ContactName(r.Contact)) + " (unproven)"
		}
		t.Row(name, fmt.Sprint(r.Messages), render.Ago(r.Last.SentAt, now),
			render.Shorten(strings.ReplaceAll(r.Last.Text, "\n", " "), 40),
			r.Contact.ID.String(), handle(r.Contact))
	}
	t.Write(w)
}

// WriteRequest prints the messages of one request.
func WriteRequest(w io.Writer, st render.Style, all []client.Message, now time.Time) {
	if len(all) == 0 {
		fmt.Fprintln(w, "no request")
	}
	for _, m := range all {
		WriteMessage(w, st, m, Place{}, now)
	}
	if slices.ContainsFunc(all, func(m client.Message) bool { return m.Unverified }) {
		fmt.Fprintln(w)
		fmt.Fprintln(w, st.Dim("unverified: it may be forged, or come from a device that was removed from the account"))
	}
}

// WriteSafety prints a safety number.
func WriteSafety(w io.Writer, st render.Style, s client.Safety, who string, zone *time.Location) {
	if s.Contested {
		fmt.Fprintf(w, "%s\n", st.Red("One of "+render.Printable(who)+
			"'s devices reports that someone else restored the account."))
		fmt.Fprintf(w, "Compare this with what their device shows as its own number:\n\n  %s\n",
			st.Bold(s.Theirs))
	} else {
		cli.WriteQR(w, strings.ReplaceAll(s.Number, " ", ""))
		groups := strings.Fields(s.Number)
		for i := 0; i < len(groups); i += 4 {
			fmt.Fprintf(w, "  %s\n", st.Bold(strings.Join(groups[i:i+4], " ")))
		}
	}
	fmt.Fprintf(w, "\nown number, if this account is contested: %s\n", s.Mine)
	if s.Recovered {
		fmt.Fprintf(w, "%s\n", st.Yellow("restored from the recovery phrase on "+
			s.Since.In(zone).Format("2006-01-02")))
		return
	}
	fmt.Fprintf(w, "no recovery since %s\n", s.Since.In(zone).Format("2006-01-02"))
}
