package groups

import (
	"bytes"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestListsOfNamesHaveTwoSizes(t *testing.T) {
	_, admin := found(t, 1)
	var names []MemberName
	for n := range 7 {
		names = append(names, MemberName{Account: accountOf(n), At: 5, Name: strings.Repeat("x", MaxMemberName)})
	}
	var got []MemberName
	var sizes []int
	for rest := names; len(rest) > 0; {
		b, left, err := admin.SealNames(rand.Reader, rest)
		if err != nil || bytes.Contains(b, []byte("xxxx")) {
			t.Fatalf("seal: got %q, %v, want a ciphertext", b, err)
		}
		list, err := admin.OpenNames(b)
		if err != nil || list.Author != admin.id {
			t.Fatalf("open: got %+v, %v", list, err)
		}
		got, sizes, rest = append(got, list.Names...), append(sizes, len(b)), left
	}
	if !slices.Equal(got, names) || !slices.Equal(sizes, []int{longList, shortList}) {
		t.Errorf("got %d names in lists of %v bytes, want all %d in a long and a short one", len(got), sizes, len(names))
	}
}

func TestListOfNamesNeedsItsGenerationAndItsAuthor(t *testing.T) {
	box, admin := found(t, 1)
	names := []MemberName{{Account: admin.id, Name: "Alice"}}
	earlier := admin.Clone()
	p, err := admin.Propose(rand.Reader, box.now, Change{Kind: KindRekey})
	if err != nil || !box.store(p) {
		t.Fatalf("rekey: %v", err)
	}
	box.mustSync(t, admin)
	impostor := admin.Clone()
	impostor.sign = newUser(t, 2).keys.sign
	for name, row := range map[string]struct {
		author, reader *State
		want           error
	}{
		"later reader":   {earlier, admin.State, nil},
		"earlier reader": {admin.State, earlier, fault.Stale},
		"another key":    {impostor, admin.State, fault.Unauthenticated},
	} {
		b, _, err := row.author.SealNames(rand.Reader, names)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := row.reader.OpenNames(b); !errors.Is(err, row.want) {
			t.Errorf("%s: got %v, want %v", name, err, row.want)
		}
	}
}

func FuzzDecodeNames(f *testing.F) {
	id := accountOf(1)
	f.Add(concat("", id[:], []byte{1}, id[:], make([]byte, 8), []byte{0, 1, 'x', 0}))
	f.Fuzz(func(t *testing.T, b []byte) {
		list, ok := decodeNames(b)
		if ok && slices.ContainsFunc(list.Names, func(n MemberName) bool { return len(n.Name) > MaxMemberName || n.At < 0 }) {
			t.Errorf("got %+v, want only names within the limits", list)
		}
	})
}
