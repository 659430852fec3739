package account

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestVouchCountsOnlyUntilItsGenerationEnds(t *testing.T) {
	start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	alice := newPerson(t, 1, start)
	statement := []byte("statement")
	vouch, err := alice.devices[0].Vouch(statement)
	if err != nil {
		t.Fatal(err)
	}
	alice.rotate(alice.devices[0], Rotation{}, start.Add(48*time.Hour))
	certs, id := alice.box.in(envelope.Certs), alice.id
	before, after := unixms.Of(start.Add(24*time.Hour)), unixms.Of(start.Add(72*time.Hour))
	if !VouchedAt(id, certs, statement, vouch, before) {
		t.Error("a vouch of the generation of its time does not count")
	}
	if VouchedAt(id, certs, statement, vouch, after) {
		t.Error("a vouch of a superseded generation counts")
	}
	if VouchedAt(id, certs, []byte("other"), vouch, before) {
		t.Error("a vouch counts for another statement")
	}
}
