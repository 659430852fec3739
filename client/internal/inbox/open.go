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
	env   envelope.Envelope
	trial *account.Trial    // set for inbox mail
	in    *account.Incoming // set for inbox mail that opens
	kind  account.CopyKind  // set for a copy
	copy  []byte
	doc   []byte // set for a delta
	err   error
}

// open decrypts envelopes. Messages are decrypted in parallel, without holding a lock that Send needs. It
// returns only store errors.
func (c *Inbox) open(all []opened) error {
	var mail []*opened
	var trials []*account.Trial
	c.core.Keys.Read(func(s *account.State) {
		for i := range all {
			switch o := &all[i]; o.env.Namespace {
			case envelope.Inbox:
				o.trial = s.Trial(o.env)
				mail, trials = append(mail, o), append(trials, o.trial)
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
		// The sender's ID is inside the envelope, so Finish looks up chains through a callback. The store's lock
		// is always taken before the keyring's.
		c.core.Keys.Read(func(s *account.State) {
			for _, o := range mail {
				o.in, o.err = s.Finish(o.trial, c.chains(tx, nil))
			}
		})
		return nil
	})
}

// reverify authenticates unverified mail again if its sender's certificates have arrived since it was opened, for
// example with an earlier envelope of the same batch. Nothing else would verify the mail of a stranger.
func (c *Inbox) reverify(tx *store.Tx, o *opened) {
	if o.err != nil || o.in == nil || o.in.Verified || o.in.Link != nil {
		return
	}
	p, err := c.people.Get(tx, o.in.Sender)
	if err != nil || p.Certs == nil || o.in.Chain != nil && o.in.Chain.G() >= p.Certs.G() {
		return
	}
	c.core.Keys.Read(func(s *account.State) { o.in, o.err = s.Finish(o.trial, c.chains(tx, p.Certs)) })
}

// decrypt splits the trials among the processors, and runs the first share on the calling goroutine.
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

// openSync decrypts a document delta or a copy from another device of the account.
func (o *opened) openSync(s *account.State) {
	doc, err := s.OpenDocument(o.env.Body)
	if err == nil {
		o.doc = doc
		return
	}
	// Only documents are permanent, but Expiry comes from the node, so it only selects which error to report.
	if o.kind, o.copy, o.err = s.OpenCopy(o.env.Body); o.err != nil && o.env.Expiry == 0 {
		o.err = err
	}
}

// chains returns a lookup function for a sender's certificates. It yields known or, if that is nil, the stored
// chain.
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
