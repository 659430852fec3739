package store

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/text/naming"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// found returns the texts that s finds.
func found(t testing.TB, db *DB, s Search) (out []string) {
	t.Helper()
	must(t, db.View(func(tx *Tx) error {
		for _, m := range tx.Search(s) {
			out = append(out, m.Text)
		}
		return nil
	}))
	return out
}

func TestSearchResults(t *testing.T) {
	texts := []string{"Café crème at Zoë's", "cafe", "今日は午餐を食べました", "sunflowers", "Straße 5",
		"see https://example.org/a", "ﬁne 👍🏽", "c++?", "한국어"}
	for _, version := range []int{schemaVersion, 10} { // a new index, and one made for an old profile
		path := filepath.Join(t.TempDir(), "store.db")
		db, err := openAs(path, testKey, version)
		must(t, err)
		must(t, db.Update(func(tx *Tx) error {
			for i, text := range texts {
				m := newMessage(1, text)
				m.SentAt = unixms.Time(i + 1)
				tx.AddMessage(m)
			}
			return nil
		}))
		must(t, db.Close())
		db = open(t, path)
		for _, tc := range []struct {
			s    Search
			want []int // newest first
		}{
			{Search{Text: "CAFE"}, []int{1, 0}},
			{Search{Text: "café"}, []int{1, 0}},
			{Search{Text: "cafe", Exact: true}, []int{1}},
			{Search{Text: "crème at", Exact: true}, []int{0}},
			{Search{Text: "at crème", Exact: true}, nil},
			{Search{Text: "at crème"}, []int{0}},
			{Search{Text: "午餐"}, []int{2}},
			{Search{Text: "食"}, []int{2}},
			{Search{Text: "flower"}, []int{3}},
			{Search{Text: "rs"}, []int{3}},
			{Search{Text: "STRASSE"}, []int{4}},
			{Search{Text: "fine"}, []int{6}},
			{Search{Text: "👍"}, []int{6}},
			{Search{Text: "c++"}, []int{7}},
			{Search{Text: "하"}, nil},
			{Search{Text: "국어"}, []int{8}},
			{Search{Part: "://"}, []int{5}},
			{Search{Text: "\x00 \""}, nil},
			{Search{Text: "cafe", Since: 2}, []int{1}},
			{Search{Text: "cafe", Limit: 1}, []int{1}},
		} {
			var want []string
			for _, i := range tc.want {
				want = append(want, texts[i])
			}
			if got := found(t, db, tc.s); !slices.Equal(got, want) {
				t.Errorf("version %d: search %+v: got %q, want %q", version, tc.s, got, want)
			}
		}
		must(t, db.Close())
	}
}

func TestSearchFollowsEditsAndDeletions(t *testing.T) {
	db := fresh(t)
	m := newMessage(1, "the quick brown fox")
	must(t, db.Update(func(tx *Tx) error { tx.AddMessage(m); return nil }))
	if got := found(t, db, Search{Text: "quick"}); len(got) != 1 {
		t.Errorf("quick: got %q, want the message", got)
	}
	must(t, db.Update(func(tx *Tx) error { tx.SetText(m.Seq, "the slow brown fox", nil); return nil }))
	q, s := found(t, db, Search{Text: "quick"}), found(t, db, Search{Text: "slow"})
	if len(q) != 0 || len(s) != 1 {
		t.Errorf("after the edit: got quick %q, slow %q, want none and the message", q, s)
	}
	m.Deleted = true
	must(t, db.Update(func(tx *Tx) error { tx.SaveMessage(m); return nil }))
	if got := found(t, db, Search{Text: "slow"}); len(got) != 0 {
		t.Errorf("after the deletion: got %q", got)
	}
}

// FuzzEveryPartIsInTheIndex: the index leads to every text that a search for a part of it must find.
func FuzzEveryPartIsInTheIndex(f *testing.F) {
	f.Add("the quick brown fox", uint8(5), uint8(3))
	f.Add("今日は午餐を", uint8(3), uint8(2))
	f.Add("a"+strings.Repeat("\u20d0\u0e38\u1dc2", 15), uint8(5), uint8(36))
	f.Fuzz(func(t *testing.T, text string, from, n uint8) {
		folded := []rune(naming.Fold(text))
		from = min(from, uint8(min(len(folded), 255)))
		part := string(folded[from:min(int(from)+int(n), len(folded))])
		var terms [][]byte
		for _, word := range wordsOf(part) {
			terms = append(terms, []byte(word))
		}
		if s := (Search{}); len(terms) == 0 || !s.says(text, wordsOf(part)) {
			return
		}
		words := []byte("\n\n" + strings.Join(wordsOf(text), " ") + "\n")
		if got := linesWith(words, terms); got != 1<<2 || !filterOf(words).mayHave(terms) {
			t.Errorf("%q is in %q, but the filter lacks it or it is in the lines %b", part, folded, got)
		}
	})
}

// fill adds 100,000 messages of 3 to 27 words, few of which are common, and returns the words, the most
// common first. Two of three of the oldest 60,000 have the word bygone, as has one of the newest.
func fill(b testing.TB, db *DB) []string { return fillThousands(b, db, 100) }

func fillThousands(b testing.TB, db *DB, thousands int) []string {
	r := rand.New(rand.NewPCG(1, 2))
	words := make([]string, 20_000)
	for i := range words {
		for range 2 + r.IntN(4) {
			words[i] += string("bcdfghjklmnprstvwz"[r.IntN(18)]) + string("aeiou"[r.IntN(5)])
		}
	}
	for i := range thousands {
		must(b, db.UpdateLazy(func(tx *Tx) error {
			for j := range 1_000 {
				text := ""
				for range 3 + r.IntN(25) {
					rare := r.Float64() * r.Float64()
					text += words[int(float64(len(words))*rare*rare)] + " "
				}
				if i < 60 && j%3 > 0 || i == 99 && j == 500 {
					text += "bygone"
				}
				m := newMessage(byte(j%20), text)
				m.SentAt = unixms.Time(1_000_000 + i*1_000 + j)
				tx.AddMessage(m)
			}
			return nil
		}))
	}
	return words
}

// TestNewestAreFoundInAnyArrivalOrder has messages come in another order than the one in which they are
// shown, and wants the index to find the same as reading all does.
func TestNewestAreFoundInAnyArrivalOrder(t *testing.T) {
	db := fresh(t)
	r := rand.New(rand.NewPCG(3, 4))
	const messages = 600
	must(t, db.Update(func(tx *Tx) error {
		for i := range messages {
			m := newMessage(byte(i%3), []string{"word", "other", "sword-fish", "wor dwords"}[r.IntN(4)])
			m.SentAt = unixms.Time(1_000 + i + r.IntN(60)) // up to sixty places off
			tx.AddMessage(m)
		}
		return nil
	}))
	must(t, db.Update(func(tx *Tx) error { tx.IndexTexts(messages - 20); return tx.Err() }))
	one := newMessage(1, "")
	must(t, db.View(func(tx *Tx) error {
		for _, s := range []Search{{Text: "word"}, {Text: "word", Conversation: one.Conversation},
			{Text: "word", Sender: &one.Sender, Since: 1_200}, {Text: "word", Files: true}, {Text: "word", Exact: true}} {
			words := wordsOf(s.Text)
			for _, limit := range []int{1, 7, 50, 500, 0} {
				s.Limit = limit
				want := tx.read(&s, words, source{from: "messages", order: "placed DESC, mailbox_seq DESC, id DESC"})
				got := tx.searchIndex(&s, words)
				if !slices.EqualFunc(got, want, func(a, b Message) bool { return a.Seq == b.Seq }) {
					t.Errorf("%+v: got %d messages, want %d others", s, len(got), len(want))
				}
			}
		}
		return tx.Err()
	}))
}

// BenchmarkIndex puts 100,000 texts into the index, as many at a time as a client does.
func BenchmarkIndex(b *testing.B) {
	db := fresh(b)
	fill(b, db)
	for b.Loop() {
		must(b, db.UpdateLazy(func(tx *Tx) error {
			tx.Exec("DELETE FROM messages_text_words")
			tx.Exec("DELETE FROM messages_text_filters")
			tx.Exec("UPDATE messages_text_upto SET seq = 0")
			return tx.Err()
		}))
		indexAll(b, db)
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(100_000*b.N), "us/message")
}

func indexAll(t testing.TB, db *DB) {
	for left := 1; left > 0; {
		must(t, db.UpdateLazy(func(tx *Tx) error {
			tx.IndexTexts(512)
			left = tx.Unindexed(1)
			return tx.Err()
		}))
	}
}

// BenchmarkSearch searches 100,000 messages for words that a third, a hundredth, some tens and none of them
// have, and for one that was common long ago.
func BenchmarkSearch(b *testing.B) {
	db := fresh(b)
	words := fill(b, db)
	must(b, db.UpdateLazy(func(tx *Tx) error { tx.IndexTexts(math.MaxInt32); return tx.Err() }))
	me, in := newMessage(7, "").Sender, newMessage(7, "").Conversation
	for name, s := range map[string]Search{"common": {Text: words[0]}, "less common": {Text: words[20]},
		"rare": {Text: words[5_000]}, "none": {Text: "gone-by"}, "short": {Text: "qq"}, "bygone": {Text: "bygone"}, "two words": {Text: "bygone " + words[0]},
		"bygone of one": {Text: "bygone", Sender: &me}, "bygone files": {Text: "bygone", Files: true},
		"bygone of nobody": {Text: "bygone", Sender: new(ident.AccountID)},
		"bygone elsewhere": {Text: "bygone", Conversation: "05"}, "bygone in one": {Text: "bygone", Conversation: in}} {
		s.Limit = 50
		b.Run(fmt.Sprintf("%s-%d", name, len(found(b, db, s))), func(b *testing.B) {
			for b.Loop() {
				found(b, db, s)
			}
		})
	}
}

// TestTextsAreFoundBeforeTheyAreIndexed adds, changes and removes messages on both sides of where the index
// ends, and dies before some of its transactions are on disk.
func TestTextsAreFoundBeforeTheyAreIndexed(t *testing.T) {
	testenv.Extended(t)
	path := filepath.Join(t.TempDir(), "store.db")
	db := open(t, path)
	want := map[string]bool{}
	random := testenv.Rand(t)
	for round := range 40 {
		must(t, db.Update(func(tx *Tx) error {
			for i := range 15 {
				text := fmt.Sprintf("word%d-%d", round, i)
				tx.AddMessage(newMessage(1, text))
				want[text] = true
			}
			return nil
		}))
		dies := round%4 == 3
		if dies {
			db.SetHook(func(point string) error { return errors.New("died") })
		}
		err := db.UpdateLazy(func(tx *Tx) error {
			tx.IndexTexts(round % 9)
			return nil
		})
		if dies != (err != nil) {
			t.Fatalf("round %d: %v", round, err)
		}
		if dies {
			_ = db.Close()
			db = open(t, path)
		}
		must(t, db.Update(func(tx *Tx) error {
			all, err := tx.Messages(Query{})
			must(t, err)
			m := all[random.IntN(len(all))]
			delete(want, m.Text)
			if round%2 == 0 {
				tx.RemoveMessage(&m)
				return nil
			}
			text := fmt.Sprintf("wordy%d", round)
			tx.SetText(m.Seq, text, nil)
			want[text] = true
			return nil
		}))
	}
	check := func(when string) {
		t.Helper()
		must(t, db.View(func(tx *Tx) error {
			for text := range want {
				s := Search{Text: text}
				if n := len(tx.searchIndex(&s, wordsOf(text))); n < 1 {
					t.Errorf("%s: %q is not found", when, text)
				}
			}
			return nil
		}))
	}
	check("half of them indexed")
	must(t, db.Update(func(tx *Tx) error {
		for tx.Unindexed(1) > 0 {
			tx.IndexTexts(7)
		}
		return tx.Err()
	}))
	check("all indexed")
}

func TestHistoryBelowTheIndexIsFoundAndCanBeDeleted(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "store.db"))
	old := newMessage(1, "an imported message")
	must(t, db.Update(func(tx *Tx) error {
		first := newMessage(1, "x")
		tx.AddMessage(first)
		for range blockSize {
			tx.AddMessage(newMessage(1, "y"))
		}
		tx.RemoveMessage(first)
		tx.IndexTexts(10)
		old.Seq = first.Seq
		tx.InsertHistory(old)
		return nil
	}))
	if got := found(t, db, Search{Text: "imported"}); len(got) != 1 {
		t.Errorf("search: got %q, want the imported message", got)
	}
	must(t, db.Update(func(tx *Tx) error {
		tx.RemoveMessage(old)
		return nil
	}))
	if got := found(t, db, Search{Text: "imported"}); len(got) != 0 {
		t.Errorf("search after the deletion: got %q", got)
	}
}
