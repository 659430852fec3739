package pushwire

import (
	"bytes"
	"crypto/rand"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

func pushNodes(count byte) (nodes []*directory.Node, openers []*Opener) {
	for i := range count {
		identity := private.KeyOf([32]byte{i + 1}).Signing()
		key := identity.Public()
		nodes = append(nodes, &directory.Node{ID: ident.NodeIDOf(key[:]), Key: key})
		openers = append(openers, NewOpener(identity))
	}
	return nodes, openers
}

func example() *Registration {
	return &Registration{Subscription: Subscription{Endpoint: "https://push.example.net/secret", Public: [65]byte{4},
		Auth: [16]byte{5}, Signer: SignerOf(private.Key{}), Contact: "https://chat.example.net"},
		NotBefore: 10, Strangers: true, CallKey: Key{'c'}, Ignored: []Ignored{{Key{'b'}, 0}, {Key{'m'}, 100}}}
}

func seal(t testing.TB, r *Registration, nodes []*directory.Node) []byte {
	t.Helper()
	sealed, err := r.Seal(rand.Reader, Scope{1}, 1000, nodes)
	if err != nil {
		t.Fatal(err)
	}
	return sealed
}

func TestRegistrationOpensOnlyAtItsNodesInItsPlaceAndTime(t *testing.T) {
	nodes, openers := pushNodes(3)
	target := Target{Scope: Scope{1}, Sealed: seal(t, example(), nodes[:2])}
	for _, o := range openers[:2] {
		if got, err := o.Open(target, 1000); err != nil || !reflect.DeepEqual(got, example()) {
			t.Errorf("got %+v, %v, want %+v", got, err, example())
		}
	}
	refused := func(what string, o *Opener, target Target, now unixms.Time) {
		if _, err := o.Open(target, now); err == nil {
			t.Errorf("%s: it opens", what)
		}
	}
	refused("at another node", openers[2], target, 0)
	refused("in another place", openers[0], Target{Scope: Scope{2}, Sealed: target.Sealed}, 0)
	refused("after its end", openers[0], target, 1001)
	refused("a withdrawal", openers[0], Target{Scope: Scope{1}, Sealed: Withdrawal([16]byte{})}, 0)
	target.Sealed[len(target.Sealed)-20] ^= 1
	refused("changed", openers[0], target, 0)
}

func TestSealedSizeHidesTheEndpointAndFitsItsNamespace(t *testing.T) {
	nodes, _ := pushNodes(directory.MaxPushNodes)
	r := example()
	short := seal(t, r, nodes)
	r.Endpoint += strings.Repeat("x", 200)
	if long := seal(t, r, nodes); len(long) != len(short) || bytes.Contains(long, []byte("example")) {
		t.Errorf("got %d and %d bytes, want the same size and no plaintext", len(short), len(long))
	}
	r.Endpoint, r.Contact = strings.Repeat("x", MaxEndpoint), strings.Repeat("x", maxContact)
	for ns, ignored := range map[envelope.Namespace]int{envelope.Push: MaxIgnored, envelope.GroupPush: 3} {
		rules, _ := envelope.RulesOf(ns)
		r.Ignored = make([]Ignored, 2*MaxIgnored)
		r.Fit(rules.MaxBody)
		if len(r.Ignored) != ignored {
			t.Errorf("%s: the largest ignores %d senders, want %d", rules.Name, len(r.Ignored), ignored)
		}
		if len(seal(t, r, nodes)) > rules.MaxBody {
			t.Errorf("the largest has %d bytes, want at most %d for %s", len(seal(t, r, nodes)), rules.MaxBody, rules.Name)
		}
	}
}

func TestClassify(t *testing.T) {
	from := func(sender byte, call *Key) envelope.Tag { return NewTag([16]byte{sender, 7}, Key{sender}, call) }
	for _, c := range []struct {
		name   string
		signal Signal
		now    unixms.Time
		want   Class
	}{
		{"contact", Signal{Tag: from('a', nil)}, 10, Message},
		{"earlier client", Signal{}, 10, Message},
		{"during a mute", Signal{Tag: from('a', nil)}, 9, None},
		{"call", Signal{Tag: from('a', &Key{'c'})}, 10, Call},
		{"call with an old key", Signal{Tag: from('a', &Key{'o'})}, 10, Message},
		{"stranger who calls", Signal{Tag: from('a', &Key{'c'}), Stranger: true}, 10, Request},
		{"blocked", Signal{Tag: from('b', nil), Stranger: true}, 1 << 40, None},
		{"muted caller", Signal{Tag: from('m', &Key{'c'})}, 99, None},
		{"no longer muted", Signal{Tag: from('m', nil)}, 100, Message},
	} {
		if got := example().Classify(c.signal, c.now); got != c.want {
			t.Errorf("%s: got class %d, want %d", c.name, got, c.want)
		}
	}
}

// The plaintext is as hostile as the sealed bytes, since anyone can encrypt to a node.
func FuzzRegistration(f *testing.F) {
	nodes, openers := pushNodes(1)
	f.Add(seal(f, example(), nodes))
	f.Add(example().Encode())
	f.Add(example().Subscription.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := openers[0].Open(Target{Scope: Scope{1}, Sealed: b}, 0); err == nil && len(Nodes(b)) == 0 {
			t.Errorf("%x opens and names no node", b)
		}
		p, r := cryptobyte.String(b), new(Registration)
		// Release 0.7 writes no mention key.
		if r.read(&p) && !bytes.HasPrefix(b, bytes.TrimSuffix(r.Encode(), make([]byte, len(Key{})))) {
			t.Errorf("%x encodes as %x", b, r.Encode())
		}
		if s, err := DecodeSubscription(b); err == nil && !bytes.Equal(b, s.Encode()) {
			t.Errorf("%x encodes as %x", b, s.Encode())
		}
	})
}
