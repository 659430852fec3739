package devicesync

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// TestSnapshotHoldsManyContacts: as many as a device may have, each with what people set.
func TestSnapshotHoldsManyContacts(t *testing.T) {
	testenv.Extended(t)
	const contacts = 40_000
	r := New(device(0))
	for i := range contacts {
		id := sha256.Sum256(binary.BigEndian.AppendUint32(nil, uint32(i)))
		subject, at := "\x05"+string(id[:]), start+unixms.Time(i)
		latest := func(f Field, value []byte) entry {
			return entry{key: key{field: f, subject: subject}, clock: Clock{Wall: at, Device: device(i % 3)},
				value: value}
		}
		r.merge([]entry{latest(ContactName, Text(fmt.Sprint("Person ", i))), latest(ContactNick, Text(fmt.Sprint(i))),
			latest(ContactApproved, Bool(true)), latest(ContactAddedAt, Uint(uint64(at))),
			latest(ConvStartedAt, Uint(uint64(at))),
			{key: key{field: ConvReadUpTo, subject: subject}, number: uint64(at)}}, maxWall)
	}
	parts := r.Snapshot()
	if len(parts) > MaxParts/3 {
		t.Errorf("%d contacts take %d parts, want at most a third of the %d that a snapshot may have", contacts,
			len(parts), MaxParts)
	}
	other := New(device(1))
	for _, p := range parts {
		if len(p) > MaxDelta {
			t.Errorf("part of %d bytes, want at most %d", len(p), MaxDelta)
		}
		_, err := other.MergeSnapshot(p, maxWall)
		must(t, err)
	}
	if n := len(other.Subjects(Contacts)); n != contacts {
		t.Errorf("got %d contacts back, want %d", n, contacts)
	}
}

func TestEarlierSnapshotsAreRead(t *testing.T) {
	r := sample(t)
	must(t, r.Acked(r.Delta(), start))
	plain, err := unpack(r.Snapshot()[0])
	must(t, err)
	other := New(device(1))
	_, err = other.MergeSnapshot(plain, maxWall)
	must(t, err)
	if !bytes.Equal(settledBytes(other), settledBytes(r)) {
		t.Error("a part that is not packed: got something else than was in it")
	}
}

// TestShapesOfLaterVersionsArePassedOn: what comes with them counts, and a device that knows them finds them.
func TestShapesOfLaterVersionsArePassedOn(t *testing.T) {
	later := entry{key: key{field: Field{Contacts, 99, 7}, subject: "bob"}, value: []byte("2")}
	known := entry{key: key{field: ContactNick, subject: "bob"}, clock: Clock{Wall: start}, value: Text("Bob")}
	r := New(device(0))
	_, err := r.MergeDelta(encodeEntries(versionDelta, []entry{known, later}), start)
	must(t, err)
	if nick, _ := r.Get(ContactNick, "bob"); string(nick) != "Bob" {
		t.Errorf("beside an unknown shape: got petname %q, want Bob", nick)
	}
	older := later
	older.value = []byte("1")
	r.merge([]entry{older}, start)
	other := New(device(1))
	_, err = other.MergeSnapshot(restart(t, r).Snapshot()[0], maxWall)
	must(t, err)
	if e := other.read(later.key); e == nil || string(e.value) != "2" {
		t.Errorf("in a snapshot: got %+v, want what came", e)
	}
}

func TestRemovedMessagesAreForgottenWithTheirMarks(t *testing.T) {
	r := New(device(0))
	for _, who := range []string{"gone", "back", "there"} {
		must(t, r.Set(start, ConvStartedAt, who, Uint(1)))
		must(t, r.Raise(ConvReadUpTo, who, 42))
	}
	must(t, r.Remove(start+1, Conversations, "gone"))
	must(t, r.Remove(start+1, Conversations, "back"))
	must(t, r.Set(start+2, ConvStartedAt, "back", Uint(2)))
	must(t, r.Acked(r.Delta(), start))
	for after, want := range map[unixms.Time]uint64{44: 42, 46: 0} {
		r := restart(t, r)
		r.Collect(start + after*86_400_000)
		if got := r.Number(ConvReadUpTo, "gone"); got != want {
			t.Errorf("after %d days: got mark %d of what was removed, want %d", after, got, want)
		}
		for _, who := range []string{"back", "there"} {
			if got := r.Number(ConvReadUpTo, who); got != 42 {
				t.Errorf("after %d days: got mark %d of %s, want 42", after, got, who)
			}
		}
	}
}

func TestLastingVersionDoesNotDependOnCollection(t *testing.T) {
	r := New(device(0))
	for _, who := range []string{"gone", "back", "there"} {
		must(t, r.Set(start, ConvStartedAt, who, Uint(1)))
		must(t, r.Raise(ConvReadUpTo, who, 42))
	}
	must(t, r.Acked(r.Delta(), start))
	whole := r.LastingVersion(Conversations)
	must(t, r.Remove(start+1, Conversations, "gone"))
	must(t, r.Remove(start+1, Conversations, "back"))
	must(t, r.Set(start+2, ConvStartedAt, "back", Uint(2)))
	must(t, r.Acked(r.Delta(), start))

	version, lasting := r.Version(Conversations), r.LastingVersion(Conversations)
	r.Collect(start + 46*86_400_000)
	if r.Version(Conversations) == version {
		t.Fatal("nothing was collected: the test missed its case")
	}
	if got := r.LastingVersion(Conversations); got != lasting || got == whole {
		t.Errorf("got %s, want %s as before the collection, and not %s as before the removal", got, lasting, whole)
	}
}
