package username

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	_ "github.com/starling-swarm/starling/internal/testkit/testenv" // fixes the seed
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestParse(t *testing.T) {
	for typed, want := range map[string]Name{
		"alice": "alice", "@Alice": "alice", "  @a_B-9\r\n": "a_b-9", "\u00a0\u200e@bob\u2069": "bob",
		strings.Repeat("x", 32): Name(strings.Repeat("x", 32)),
	} {
		if got, err := Parse(typed); got != want || err != nil {
			t.Errorf("Parse(%q) = %q, %v; want %q", typed, got, err, want)
		}
	}
	for typed, reason := range map[string]string{
		"": "length is 0", "@al": "length is 2", strings.Repeat("x", 33): "length is 33", "al ice": "a space",
		"@ alice": "a space", "\u0430lice": "U+0430", "bob🙂": "U+1F642", "\u212aate": "U+212A",
		"@@bob": "'@'",
		"a.b.c": "'.'", "al\u200bice": "U+200B", "bob\x1b[2J": `'\x1b'`, "bo\xffb": "U+FFFD",
	} {
		_, err := Parse(typed)
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), reason) ||
			!strings.Contains(err.Error(), "3 to 32") {
			t.Errorf("Parse(%q): got %v, want %s and the rule", typed, err, reason)
		}
	}
}

func TestConfusableSpellingsShareASkeleton(t *testing.T) {
	pairs := [][2]string{{"m", "rn"}, {"w", "vv"}, {"0", "o"}, {"1", "l"}, {"_", "-"}}
	rapid.Check(t, func(t *rapid.T) {
		part := rapid.StringMatching(`[a-z0-9_-]{1,15}`)
		before, after := part.Draw(t, "before"), part.Draw(t, "after")
		p := rapid.SampledFrom(pairs).Draw(t, "pair")
		a, b := Name(before+p[0]+after), Name(before+p[1]+after)
		if a.Skeleton() != b.Skeleton() || len(a.Skeleton()) > 64 ||
			a.Skeleton() == Name(before+"x"+after).Skeleton() {
			t.Fatalf("%s and %s have skeletons %s and %s", a, b, a.Skeleton(), b.Skeleton())
		}
	})
}

func TestMailboxIsFrozenAndDependsOnTheCluster(t *testing.T) {
	const want = "df9e56f48b781b09c5e6dbbe5a1a49052609d2533282f64fbdf1afb99f7ea3eb"
	got := Name("mary").Keys(ident.ClusterID{1}).Mailbox
	if hex.EncodeToString(got[:]) != want {
		t.Errorf("got mailbox %x, want %s", got[:], want)
	}
	if Name("rnary").Keys(ident.ClusterID{1}).Mailbox != got ||
		Name("mary").Keys(ident.ClusterID{2}).Mailbox == got {
		t.Error("want one mailbox for confusable spellings, and another in another cluster")
	}
}

// TestRecordRules checks that a record verifies only as its account signed it, for its name and cluster, and
// that its size does not depend on the name.
func TestRecordRules(t *testing.T) {
	alice, aliceLog := newAccount(t)
	bob, bobLog := newAccount(t)
	keys := []*Keys{Name("mary").Keys(ident.ClusterID{}), Name("mary").Keys(ident.ClusterID{1}),
		Name("bartholomew").Keys(ident.ClusterID{})}
	names := []Name{"mary", "rnary", "bartholomew"}
	sizes := map[int]bool{}
	rapid.Check(t, func(t *rapid.T) {
		i := rapid.IntRange(0, 2).Draw(t, "keys")
		k, r := keys[i], &Record{Name: names[i], Account: aliceLog[0].Cert.Account,
			Until: unixms.Time(rapid.Int64Range(0, 1<<46).Draw(t, "until"))}
		vouch, _ := alice.Vouch(k.Statement(r))
		copy(r.Vouch[:], vouch)
		sealed, err := k.Seal(rand.Reader, r)
		got, openErr := k.Open(sealed)
		if err != nil || openErr != nil || *got != *r || k.Verify(got, aliceLog) != nil {
			t.Fatalf("honest record: got %+v, %v, %v", got, err, openErr)
		}
		sizes[len(sealed)] = true
		other := keys[(i+1)%3]
		if _, err := other.Open(sealed); err == nil || other.Verify(r, aliceLog) == nil {
			t.Fatal("the record is valid for another name or cluster")
		}
		sealed[rapid.IntRange(0, len(sealed)-1).Draw(t, "byte")] ^= 1
		if _, err := k.Open(sealed); !errors.Is(err, fault.Corrupt) {
			t.Fatalf("flipped bit: got %v, want Corrupt", err)
		}
		log := aliceLog
		switch rapid.IntRange(0, 4).Draw(t, "forgery") {
		case 0:
			r.Account, log = bobLog[0].Cert.Account, bobLog
		case 1:
			r.Until++
		case 2:
			r.Authority[0]++
		case 3:
			r.Name = names[(i+1)%3]
		case 4:
			vouch, _ = bob.Vouch(k.Statement(r))
			copy(r.Vouch[:], vouch)
			log = append(bobLog[:1:1], aliceLog...)
		}
		if k.Verify(r, log) == nil {
			t.Fatalf("forged record %+v verifies", r)
		}
	})
	if len(sizes) != 1 {
		t.Errorf("records have sizes %v, want one", sizes)
	}
}

func FuzzDecodeRecord(f *testing.F) {
	_, log := newAccount(f)
	r := Record{Name: "alice", Account: log[0].Cert.Account, Until: 1}
	f.Add(append(r.fields(), r.Vouch[:]...))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, ok := decodeRecord(b); ok && !bytes.Equal(append(r.fields(), r.Vouch[:]...), b) {
			t.Errorf("%x decodes to %+v, which has another encoding", b, r)
		}
	})
}

func BenchmarkKeys(b *testing.B) {
	for b.Loop() {
		Name("alice").Keys(ident.ClusterID{})
	}
}

// newAccount returns the first device of a new account, and its certificate log.
func newAccount(t testing.TB) (*account.State, []account.LoggedCert) {
	entropy, _ := private.Draw(rand.Reader)
	root := account.NewRoot(entropy)
	s, err := account.Create(rand.Reader, root, ident.ClusterID{}, "device", time.Now(), nil)
	if err != nil {
		t.Fatal(err)
	}
	genesis, _ := s.Pending()
	put := genesis.Change.Request.Ops[0].(envelope.Store)
	certs := []envelope.Envelope{{Seq: 1, Namespace: put.Namespace, Key: put.Key, Body: put.Body}}
	s.LearnCerts(certs)
	if _, err := s.Adopt(rand.Reader, genesis.Change.Group); err != nil {
		t.Fatal(err)
	}
	return s, account.OpenCerts(root.ID(), certs)
}

func TestNameIsFoundInPunctuationAndFullWidth(t *testing.T) {
	for _, typed := range []string{"@bob.", "@bob,", "＠bob", "＠ｂｏｂ。", "(@Bob)", "“@bob”!", "@bob: ", "<@bob>"} {
		if got, err := Parse(typed); got != "bob" || err != nil || !HasMark(typed) {
			t.Errorf("%q: got %q, %v and a mark %t, want bob with a mark", typed, got, err, HasMark(typed))
		}
	}
	for _, typed := range []string{"@bob.smith", "@bob,@eve", "@..."} {
		if got, err := Parse(typed); err == nil {
			t.Errorf("%q: got %q, want an error", typed, got)
		}
	}
}
