package inbox

import (
	"runtime"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// opened is one envelope after decryption.
type opened struct {
	env  envelope.Envelope
	in   *account.Incoming // of the inbox
	kind account.CopyKind  // of a copy
	copy []byte
	doc  []byte // of a delta
	err  error
}

// open decrypts envelopes: messages on all processors, and without a lock that a Send would wait for. An
// error is one of the store.
func (c *Inbox) open(all []opened) error {
	var mail []*opened
	var trials []*account.Trial
	c.core.Keys.Read(func(s *account.State) {
		for i := range all {
			switch o := &all[i]; o.env.Namespace {
			case envelope.Inbox:
				mail, trials = append(mail, o), append(trials, s.Trial(o.env))
			case envelope.Sync:
				o.openSync(s)
			}
		}
	})
	if len(mail) == 0 {
		return nil
	}
	decrypt(trials)
	return c.core.View(func(tx *store.Tx) error {
		// The sender's name is inside of the envelope, so chains are looked up from within; the store's lock
		// comes before the keyring's everywhere.
		c.core.Keys.Read(func(s *account.State) {
			for i, o := range mail {
				o.in, o.err = s.Finish(trials[i], c.chains(tx, nil))
			}
		})
		return nil
	})
}

// decrypt gives each processor a share, and takes the first itself.
func decrypt(trials []*account.Trial) {
	each := func(share []*account.Trial) {
		for _, t := range share {
			t.Decrypt()
		}
	}
	var others sync.WaitGroup
	n := (len(trials)-1)/runtime.GOMAXPROCS(0) + 1
	for share := range slices.Chunk(trials[n:], n) {
		others.Go(func() { each(share) })
	}
	each(trials[:n])
	others.Wait()
}

// openSync decrypts what another device of the account wrote.
func (o *opened) openSync(s *account.State) {
	doc, err := s.OpenDocument(o.env.Body)
	if err == nil {
		o.doc = doc
		return
	}
	// Documents alone are permanent, but what is permanent a storage node says.
	if o.kind, o.copy, o.err = s.OpenCopy(o.env.Body); o.err != nil && o.env.Expiry == 0 {
		o.err = err
	}
}

// chains returns what finds the certificates of a sender: known, or if that is nil what the store has.
func (c *Inbox) chains(tx *store.Tx, known *account.Chain) func(ident.AccountID) *account.Chain {
	return func(id ident.AccountID) *account.Chain {
		if known != nil {
			return known
		}
		p, err := c.people.Get(tx, id)
		if err != nil {
			return nil
		}
		return p.Certs
	}
}
