package webui

import (
	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/internal/ident"
)

// A card is a text with a contact's own name and, on the next line, their link. Every client can show that.

// addCards gives each contact link the account as this device knows it. The name in the text is only the sender's word.
func (p *page) addCards(spans []span) {
	for i := range spans {
		p.addCards(spans[i].Inner)
		if !spans[i].Link {
			continue
		}
		if id, ok := refs.ContactLink(spans[i].Text); ok {
			spans[i].Card = new(p.Person(id))
		}
	}
}

// sendCards sends the card of each argument "contact" to each argument "peer". It bypasses the service, which would look for
// mentions and web addresses in a name that somebody else has chosen.
func (k *call) sendCards() error {
	if len(k.args["peer"]) == 0 {
		return problem("Choose at least one conversation")
	}
	if len(k.args["contact"]) == 0 {
		return problem("Choose at least one contact")
	}
	for _, to := range k.args["peer"] {
		peer, err := ident.ParsePeer(to)
		if err != nil {
			return err
		}
		for _, contact := range k.args["contact"] {
			id, err := ident.ParseAccountID(contact)
			if err != nil {
				return err
			}
			if _, err := k.c.Send(k.ctx, peer, client.Outgoing{Text: k.ownName("", id) + "\n" + client.LinkOf(id)}); err != nil {
				return err
			}
		}
	}
	k.toast(k.T("Contact shared"))
	return nil
}
