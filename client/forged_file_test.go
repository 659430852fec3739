package client_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestOtherBytesUnderTheKeyOfAFileDoNotSpoilIt(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	genuine := lost{"genuine", 150_000}
	for name, c := range map[string]struct {
		size        int
		falseDigest bool
	}{
		"same size":               {genuine.size, false},
		"same size and digest":    {genuine.size, true},
		"shorter":                 {100, false},
		"longer, with its digest": {2 * genuine.size, true},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "same_size")
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, words := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				mallory, _ := create(t, m, "Mallory")
				_, err := bob.Send(patient(t), mallory.id(), client.Outgoing{Text: genuine.name,
					Files: []client.File{{Name: genuine.name, Data: bytes.NewReader(genuine.data())}}})
				must(t, err)
				file := mallory.message(t, genuine.name).Attachments[0]
				_, err = bob.Send(patient(t), alice.id(), client.Outgoing{Text: genuine.name}.Sharing(file))
				must(t, err)
				alice.message(t, genuine.name)

				forged := lost{"forged", c.size}
				fake, err := mallory.ForgeFile(patient(t), file, forged.data(), c.falseDigest)
				must(t, err)
				_, err = mallory.Send(patient(t), alice.id(), client.Outgoing{Text: forged.name}.Sharing(fake))
				must(t, err)
				alice.message(t, forged.name)

				check := func(d *device, when string) {
					t.Helper()
					if err := d.reads(t, forged); (err != nil) != c.falseDigest {
						t.Errorf("%s: the forged file: got %v, want an error only with a false digest", when, err)
					}
					if err := d.reads(t, genuine); err != nil {
						t.Errorf("%s: the genuine file: %v", when, err)
					}
				}
				check(alice, "from the nodes")
				time.Sleep(15 * 24 * time.Hour) // the nodes drop both
				alice = alice.reopen(t)
				check(alice, "from the profile")
				phone := link(t, m, alice, words, "phone")
				phone.whole(t)
				if err := phone.reads(t, genuine); err != nil {
					t.Errorf("from a history: %v", err)
				}
			})
		})
	}
}
