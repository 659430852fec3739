package inbox

import (
	"runtime"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client/internal/core"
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

	pinned    *account.Chain  // the sender's chain that in was authenticated with
	replaced  []replacedChain // the sender's earlier chains, if they were fetched
	unchecked bool            // only a read of the sender's log is missing to verify it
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
	c.core.Tunables.Yield()
	return c.core.View(func(tx *store.Tx) error {
		for _, o := range mail {
			c.authenticate(tx, o)
		}
		return nil
	})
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

// maxSenders bounds the senders whose mail one transaction applies. The first message of each costs several times as much as
// the next, so a crowd's batch would hold a phone's store for too long.
const maxSenders = core.MaxBatch / 4

// firstPart returns how many of the envelopes, from the first on, one transaction applies.
func firstPart(all []opened) int {
	senders := map[ident.AccountID]bool{}
	for i, o := range all {
		if o.in != nil {
			senders[o.in.Sender] = true
		}
		if len(senders) > maxSenders {
			return i
		}
	}
	return len(all)
}
