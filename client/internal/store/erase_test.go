package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/store/storetest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// decrypted returns all bytes of the store's files at path, including free pages and stale frames.
func decrypted(t *testing.T, path string) []byte {
	t.Helper()
	names, err := filepath.Glob(path + "*")
	must(t, err)
	var all []byte
	for _, name := range names {
		if name == path+reserveEnding { // noise, in which any short text can occur
			continue
		}
		b, err := os.ReadFile(name)
		must(t, err)
		all = append(all, storetest.Decrypt(b, testKey)...)
	}
	return all
}

// rareWord returns a word of one piece that no other n gives.
func rareWord(n int) string { return string([]rune{0x4e00 + rune(n), 0x6e00 + rune(n%7), 0x7e00}) }

// Random insertions and deletions make SQLite move cells between pages.
func TestFilesHoldOnlyLiveMessages(t *testing.T) {
	testenv.Extended(t)
	synctest.Test(t, func(t *testing.T) {
		db, random := fresh(t), rand.New(rand.NewPCG(1, 2))
		live, count := map[int]*Message{}, 0
		for range 4 {
			must(t, db.UpdateLazy(func(tx *Tx) error {
				for range 300 {
					count++
					size := 1 + random.IntN(40)
					if count%100 == 0 {
						size = 1500 // overflows its page
					}
					live[count] = newMessage(1, rareWord(count)+strings.Repeat(fmt.Sprintf(" <%d>", count), size))
					tx.AddMessage(live[count])
				}
				tx.IndexTexts(count)
				return tx.Err()
			}))
			must(t, db.UpdateLazy(func(tx *Tx) error {
				for _, n := range random.Perm(count)[:count/3] {
					if m := live[n]; m != nil {
						tx.RemoveMessage(m)
						delete(live, n)
					}
				}
				return tx.Err()
			}))
			time.Sleep(logLife)
			synctest.Wait()
			files, found := decrypted(t, db.path), map[string]bool{}
			for _, marker := range regexp.MustCompile(`<\d+>`).FindAll(files, -1) {
				found[string(marker)] = true
			}
			for n := 1; n <= count; n++ {
				if got, want := found[fmt.Sprintf("<%d>", n)], live[n] != nil; got != want {
					t.Fatalf("text of message %d is in the files: got %v, want %v", n, got, want)
				}
			}
			must(t, db.View(func(tx *Tx) error {
				for n := 1; n <= count; n += 10 {
					if got, want := len(tx.Search(Search{Text: rareWord(n)})) == 1, live[n] != nil; got != want {
						t.Fatalf("message %d is found: got %v, want %v", n, got, want)
					}
				}
				return tx.Err()
			}))
		}
	})
}

// indexRows returns the contents of the text index.
func indexRows(t *testing.T, db *DB) (rows [][]byte) {
	must(t, db.View(func(tx *Tx) error {
		tx.Query("SELECT words FROM messages_text_words UNION ALL "+
			"SELECT filter FROM messages_text_filters WHERE filter IS NOT NULL", nil, func(s *sqlite3.Stmt) bool {
			rows = append(rows, s.ColumnBlob(0, nil))
			return true
		})
		return tx.Err()
	}))
	return rows
}

// The index of a profile that had a text must not differ from that of one that never had it.
func TestIndexKeepsNoPieceOfADeletedText(t *testing.T) {
	for name, erase := range map[string]func(*Tx, *Message){
		"edit":    func(tx *Tx, m *Message) { tx.SetText(m.Seq, "", nil) },
		"removal": (*Tx).RemoveMessage,
		"clear":   func(tx *Tx, m *Message) { tx.Clear(m.Conversation, 1, 1, 1) },
	} {
		synctest.Test(t, func(t *testing.T) {
			indexed := func(m *Message) *DB {
				db := fresh(t)
				must(t, db.Update(func(tx *Tx) error {
					tx.AddMessage(m)
					for n := range blockSize {
						tx.AddMessage(newMessage(1, rareWord(n)))
					}
					tx.IndexTexts(1)
					return tx.Err()
				}))
				return db
			}
			m := newMessage(2, "SECRET WORDS")
			db, innocent := indexed(m), indexed(newMessage(2, ""))
			traces := indexRows(t, db)
			if len(traces) != 2 || !bytes.Contains(traces[0], []byte("secret")) {
				t.Fatalf("got the index %q, want the words and their filter", traces)
			}
			must(t, db.Update(func(tx *Tx) error {
				erase(tx, m)
				return tx.Err()
			}))
			time.Sleep(logLife)
			synctest.Wait()
			files := decrypted(t, db.path)
			for _, trace := range [][]byte{[]byte("SECRET"), []byte("secret"), traces[1]} {
				if bytes.Contains(files, trace) {
					t.Errorf("%s: the files hold %q", name, trace)
				}
			}
			indexAll(t, db)
			if got, want := indexRows(t, db), indexRows(t, innocent); !slices.EqualFunc(got, want, bytes.Equal) {
				t.Errorf("%s: got the index %q, want %q", name, got, want)
			}
		})
	}
}

// plantInFTS writes a term into the FTS5 index of an earlier schema.
func plantInFTS(tx *Tx, term string) {
	tx.Exec("INSERT INTO messages_text_idx VALUES (1, ?, 2)", []byte(term))
}

func TestMigrationErasesTheEarlierIndex(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	old, err := openAs(path, testKey, 27)
	must(t, err)
	must(t, old.Update(func(tx *Tx) error {
		for range 2 * blockSize {
			tx.AddMessage(newMessage(1, "kept"))
		}
		tx.Exec("UPDATE messages_text_upto SET seq = ?", tx.LastSeq())
		plantInFTS(tx, "INDEXED")
		return tx.Err()
	}))
	must(t, old.Close())
	db := open(t, path)
	must(t, db.KeepUpgrade())
	for range 2 {
		if got := found(t, db, Search{Text: "kept"}); len(got) != 2*blockSize {
			t.Errorf("found %d messages, want %d", len(got), 2*blockSize)
		}
		indexAll(t, db)
	}
	must(t, db.Close())
	if bytes.Contains(decrypted(t, path), []byte("INDEXED")) {
		t.Error("the files hold a term of the earlier index")
	}
}

func TestMigrationErasesLeftoversOfEarlierReleases(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	old, err := openAs(path, testKey, firstErasing-1)
	must(t, err)
	must(t, old.conn.Exec("PRAGMA secure_delete=fast"))
	long, edited, reply := newMessage(1, strings.Repeat("FREED ", 1500)), newMessage(1, ""), newMessage(1, "kept")
	edited.Deleted, reply.ReplyTo = true, &edited.ID
	quoting, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: "kept",
		Quote: &bodyv1.Quote{MessageId: edited.ID[:], Excerpt: "QUOTED"}}}})
	must(t, err)
	indexed := newMessage(1, rareWord(1))
	must(t, old.Update(func(tx *Tx) error {
		for _, m := range []*Message{long, edited, reply, indexed} {
			tx.AddMessage(m)
		}
		tx.SetText(reply.Seq, "kept", quoting)
		plantInFTS(tx, rareWord(1))
		tx.Exec("INSERT INTO changes VALUES (?, ?, 1, ?, 1, ?, ?, 1)", edited.ID[:], edited.Sender[:],
			edited.Conversation, long.ID[:], []byte("EDITED"))
		return tx.Err()
	}))
	must(t, old.Update(func(tx *Tx) error {
		tx.RemoveMessage(long)
		tx.RemoveMessage(indexed)
		return tx.Err()
	}))
	must(t, old.Close())
	check := func(want bool) {
		t.Helper()
		files := decrypted(t, path)
		for _, marker := range []string{"FREED", "QUOTED", "EDITED", rareWord(1)} {
			if got := bytes.Contains(files, []byte(marker)); got != want {
				t.Errorf("the files hold %s: got %v, want %v", marker, got, want)
			}
		}
	}
	check(true)
	db := open(t, path)
	must(t, db.KeepUpgrade())
	must(t, db.View(func(tx *Tx) error {
		if found := tx.Search(Search{Text: "kept"}); len(found) != 1 || !bytes.Contains(found[0].Body, edited.ID[:]) {
			t.Errorf("got %v, want the reply with its reference", found)
		}
		return tx.Err()
	}))
	must(t, db.Close())
	check(false)
}
