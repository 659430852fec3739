package attachments

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/store"
)

// Sealed files that no message refers to are removed every sweepEvery, once they are older than sweepAfter: a
// newly sealed file is about to get its message. They are unreadable, as their keys went with the messages.
const (
	sweepEvery = 24 * time.Hour
	sweepAfter = time.Hour
)

// sweep removes the sealed files that no message refers to. Errors: those of the store.
func (c *Attachments) sweep() error {
	all, _ := os.ReadDir(c.dir()) // after an error the next sweep retries
	if len(all) == 0 {
		return nil
	}
	used := map[string]bool{}
	err := c.core.View(func(tx *store.Tx) error {
		tx.Search(store.Search{Files: true, Keep: func(m *store.Message) bool {
			if body, ok := content.DecodeBody(m.Body); ok {
				for _, f := range content.Attachments(body) {
					for _, id := range namesOf(f) {
						used[hex.EncodeToString(id[:])] = true
					}
				}
			}
			return false
		}})
		return tx.Err()
	})
	if err != nil {
		return err
	}
	for _, f := range all {
		info, err := f.Info()
		if err == nil && !used[strings.TrimPrefix(f.Name(), partPrefix)] &&
			time.Since(info.ModTime()) > sweepAfter {
			os.Remove(filepath.Join(c.dir(), f.Name()))
		}
	}
	return nil
}
