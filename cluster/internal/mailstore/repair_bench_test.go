package mailstore_test

import (
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
)

// A lostLog is a restored replica with a group's first commit, and the generations that it has lost.
type lostLog struct {
	*testing.B
	replica *storetest.Replica
	group   *storetest.Group
	commits []envelope.KeptCommit
}

func newLostLog(b *testing.B, generations, slots int) *lostLog {
	config := statemachine.Config{Replicas: 1, MemoryDays: 120, Files: statemachine.FileLimits{Days: 30, Bytes: 1 << 20},
		Contests: true, Repairs: true, Loss: statemachine.Loss{Restored: storetest.Epoch}}
	l := &lostLog{B: b, replica: storetest.NewReplica(storetest.Disk{Store: open(b, b.TempDir())}, config), group: storetest.NewGroup("group")}
	genesis := l.group.Genesis()
	l.do(genesis, l.group.MailboxKey())
	l.group.Accept(genesis.Ops[1].(envelope.Store))
	for g := range generations {
		k := envelope.KeptCommit{Slots: make([]envelope.Slot, slots)}
		for i := range k.Slots {
			binary.BigEndian.PutUint64(k.Slots[i].Locator[:], uint64(g*slots+i))
			k.Slots[i].Sealed = make([]byte, 1333)
		}
		put := l.group.Sign(l.group.Next(envelope.CommitRekey, "rekey", k.Slots...), 0)
		l.group.Accept(put)
		k.Commit = put.Body
		l.commits = append(l.commits, k)
	}
	return l
}

func (l *lostLog) do(r *envelope.Request, key ed25519.PrivateKey) *envelope.Response {
	resp, err := l.replica.Do(l.Context(), r.Mailbox, r.Encode(), storetest.Signer(envelope.LabelRequest, key))
	if err != nil || resp.Err() != nil {
		l.Fatal(err, resp.Err())
	}
	return resp
}

// byAdmin stores the commits one by one, and returns the time that this takes.
func (l *lostLog) byAdmin() time.Duration {
	began, head := time.Now(), envelope.Seq(1)
	for _, k := range l.commits {
		c, _ := envelope.DecodeCommit(k.Commit)
		key := l.group.Admin(c.Generation - 1)
		for ops := range slices.Chunk(storetest.Stage(k.Slots...), envelope.MaxOps) {
			l.do(l.group.Request(key, ops...), key)
		}
		head = l.do(l.group.Request(key, envelope.Store{Namespace: envelope.GroupLog, IfHead: &head, Body: k.Commit}), key).CertsHead
	}
	return time.Since(began)
}

// byMember stages the commits, and returns the time of that and the repair, and of the repair alone.
func (l *lostLog) byMember() (all, command time.Duration) {
	source := storetest.NewAccount("source")
	for n := 0; source.Mailbox().Slot() != l.group.Mailbox().Slot(); n++ {
		source = storetest.NewAccount(fmt.Sprint("source ", n))
	}
	var stream []byte
	for _, k := range l.commits {
		stream = k.Append(stream)
	}
	began, key := time.Now(), source.Authority(1)
	genesis := envelope.SetAuthority{Change: envelope.Genesis, Key: [32]byte(key.Public().(ed25519.PublicKey))}
	l.do(source.Request(source.MailboxKey(), genesis), source.MailboxKey())
	for n, part := range slices.Collect(slices.Chunk(stream, envelope.MaxBody)) {
		l.do(source.Request(key, envelope.Store{Namespace: envelope.Staged, Key: envelope.StagedKey(uint8(n)), TTL: 60, Body: part}), key)
	}
	staged, write := time.Now(), l.group.Write(l.group.Generation())
	l.do(l.group.Request(write, envelope.Repair{Source: source.Mailbox()}), write)
	return time.Since(began), time.Since(staged)
}

// BenchmarkRepair compares a member's repair with an admin who stores the same generations one by one.
func BenchmarkRepair(b *testing.B) {
	for _, c := range []struct{ generations, slots int }{{1, 512}, {12, 1024}, {envelope.MaxRepairSets, 64}} {
		b.Run(fmt.Sprintf("%dx%d", c.generations, c.slots), func(b *testing.B) {
			var admin, member, command time.Duration
			for b.Loop() {
				admin += newLostLog(b, c.generations, c.slots).byAdmin()
				all, last := newLostLog(b, c.generations, c.slots).byMember()
				member += all
				command += last
			}
			b.ReportMetric(float64(member)/float64(admin), "member/admin")
			b.ReportMetric(float64(command.Milliseconds())/float64(b.N), "ms/command")
		})
	}
}
