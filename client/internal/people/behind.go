package people

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// This file is the contact's part of core/behind.go. The device that it writes to may be a removed one, so it sends nothing but a
// certificate, which was public, and it pins nothing that it reads.

// A lag is the state of comparing a contact's log with its pinned chain.
type lag struct {
	Due        bool        `json:"due"`
	ComparedAt unixms.Time `json:"compared_at"`
	Told       []byte      `json:"told"` // the hash of the head of the log whose devices were told
	ToldAt     unixms.Time `json:"told_at"`
}

// SuspectLag has TellLagging compare p's log, because its mail could not be verified.
func (c *People) SuspectLag(tx *store.Tx, fx *core.Effects, p *Person) {
	if c.core.ContinuedAt() == 0 || p.Certs == nil || !c.Follows(tx, p) {
		return
	}
	key := metaLag.For(p.Account.String())
	if l := key.Get(tx); !l.Due {
		l.Due = true
		key.Set(tx, l)
		fx.Then(c.core.Wake)
	}
}

// suspectLagDaily is SuspectLag for a contact that cannot be written to. Most of those are just away.
func (c *People) suspectLagDaily(tx *store.Tx, fx *core.Effects, p *Person) {
	if unixms.Of(fx.Now).Sub(metaLag.For(p.Account.String()).Get(tx).ComparedAt) >= core.Day {
		c.SuspectLag(tx, fx, p)
	}
}

// SuspectsLag reports whether TellLagging has work.
func SuspectsLag(tx *store.Tx) bool {
	return slices.ContainsFunc(metaLag.Suffixes(tx), func(text string) bool { return metaLag.For(text).Get(tx).Due })
}

// TellLagging sends each suspected contact the first pinned certificate that its log lacks, if there is one.
func (c *People) TellLagging(ctx context.Context) (failed error) {
	due := map[string]lag{}
	if err := c.core.View(func(tx *store.Tx) error {
		for _, text := range metaLag.Suffixes(tx) {
			if l := metaLag.For(text).Get(tx); l.Due {
				due[text] = l
			}
		}
		return tx.Err()
	}); err != nil {
		return err
	}
	for text, l := range due {
		// It is cleared first, so that mail which arrives meanwhile has the log compared again.
		l.Due, l.ComparedAt = false, c.core.NowMS()
		if err := c.saveLag(text, l); err != nil {
			return err
		}
		id, _ := ident.ParseAccountID(text) // SuspectLag has written it
		err := c.tellIfLagging(ctx, id, &l)
		l.Due = err != nil && !core.IsGone(err)
		if l.Due {
			failed = errors.Join(failed, err)
		}
		failed = errors.Join(failed, c.saveLag(text, l))
	}
	return failed
}

func (c *People) saveLag(account string, l lag) error {
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		key := metaLag.For(account)
		stored := key.Get(tx)
		l.Due = l.Due || (stored.Due && stored.ComparedAt == l.ComparedAt)
		key.Set(tx, l)
		return tx.Err()
	})
}

func (c *People) tellIfLagging(ctx context.Context, id ident.AccountID, l *lag) error {
	p, err := c.Lookup(id)
	if err != nil {
		return err
	}
	read, err := c.FetchPublic(ctx, core.Range{Purpose: core.PurposeFetch, Mailbox: p.Mailbox()})
	if err != nil {
		return err
	}
	logged, _ := account.ChainOfLog(id, account.OpenCerts(id, read.Certs)) // nil if the log is empty
	missing := p.Certs.UpTo(p.LoggedG).FirstMissing(logged)
	if missing == nil {
		return nil
	}
	head, now := logged.Head().Hash(), unixms.Of(read.Now)
	to := account.Recipient{Chain: logged, Record: BestRecord(id, logged, read.Days, read.Now)}
	if to.Record == nil || (bytes.Equal(l.Told, head[:]) && now.Sub(l.ToldAt) < core.Day) {
		return nil
	}
	m := account.Outgoing{SentAt: now}
	rand.Read(m.ID[:])
	// Earlier releases drop an entry that is no contest, whereas they would show an unknown kind.
	m.Body, err = proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Contest{Contest: &bodyv1.Contest{Entry: missing.Bytes()}}})
	if err != nil {
		return fault.Wrap(fault.Internal, "encode certificate", err)
	}
	put := envelope.Store{Namespace: envelope.Inbox, TTL: c.core.KeepTTL(), IfCerts: &read.Head}
	c.core.Keys.Read(func(s *account.State) { put.Body, err = s.Seal(to, m, read.Now) })
	if err != nil {
		return err
	}
	if _, err := c.core.Mail(ctx, core.PurposeSend, p.Mailbox(), p.AccessKey(), put); err != nil {
		return err
	}
	l.Told, l.ToldAt = head[:], now
	return nil
}
