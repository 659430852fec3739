package groups

import (
	"crypto/ed25519"
	"encoding/binary"
	"slices"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// RefusalProofSize is the size of the output of State.ProveRefusal.
const RefusalProofSize = 1 + 32 + ed25519.SignatureSize

// A Refusal is an admin's statement that an account's membership has ended. An account without keys can check it against the
// log, even if it does not know that admin.
type Refusal struct {
	private.Redacted
	group   ident.GroupID
	account ident.AccountID
	ended   uint64
	read    secret
	sig     []byte
}

func (r *Refusal) statement() []byte {
	return binary.BigEndian.AppendUint64(slices.Concat(r.group[:], r.account[:]), r.ended)
}

// ProveRefusal returns the proof that an admin says that the membership of an account, which began with commit ended, is over.
// It has the read key of the previous generation, which fetches the log and no messages. It is nil unless s is an admin's
// and has that key.
func (s *State) ProveRefusal(id ident.AccountID, ended uint64) []byte {
	if !s.Admin() {
		return nil
	}
	previous, ok := s.keysOf(s.grant.g-1, wordGenerations)
	if !ok {
		return nil
	}
	read, admin := memberKey(previous, labelRead, s.group, s.grant.g-1), s.grant.admin()
	r := Refusal{group: s.group, account: id, ended: ended}
	return slices.Concat([]byte{formatVersion}, read.b[:], admin.sign(labelRefusal, r.statement()))
}

// DecodeRefusal parses the output of State.ProveRefusal for the statement that it is to prove. Errors: Corrupt.
func DecodeRefusal(group ident.GroupID, id ident.AccountID, ended uint64, proof []byte) (*Refusal, error) {
	if len(proof) != RefusalProofSize || proof[0] != formatVersion {
		return nil, fault.New(fault.Corrupt, "decode refusal", "malformed")
	}
	return &Refusal{group: group, account: id, ended: ended, read: secret{b: [32]byte(proof[1:33])},
		sig: slices.Clone(proof[33:])}, nil
}

// ReadKey returns the seed of the key that fetches the log.
func (r *Refusal) ReadKey() private.Key { return r.read.key() }

// Verify checks that an admin of the newest generation in the whole log has signed r. Errors: Stale (one of an earlier
// generation has, who may be an admin no longer), Unauthenticated, Corrupt (the log is not the group's).
func (r *Refusal) Verify(cluster ident.ClusterID, log [][]byte) error {
	mailbox, err := account.GroupMailboxOf(r.group, cluster)
	if err != nil {
		return err
	}
	at := place{r.group, mailbox}
	commits, err := at.readLog(log)
	if err != nil {
		return err
	}
	commits = slices.CompactFunc(commits, func(a, b *commit) bool { return a.Generation == b.Generation })
	for i, c := range slices.Backward(commits) {
		if !verify(c.Admin, r.sig, labelRefusal, r.statement()) {
			continue
		}
		if i < len(commits)-1 {
			return fault.New(fault.Stale, "verify refusal", "it is of generation %d, which has ended", c.Generation)
		}
		return nil
	}
	return fault.New(fault.Unauthenticated, "verify refusal", "no admin has signed it")
}
