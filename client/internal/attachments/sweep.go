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

// How often sealed files are removed that no message has any more, and how old they are at least: one that
// was just taken gets its message in a moment. Nothing opens them, as their keys went with the messages.
const (
	sweepEvery = 24 * time.Hour
	sweepAfter = time.Hour
)

// sweep removes them. Errors: those of the store.
func (c *Attachments) sweep() error {
	all, _ := os.ReadDir(c.dir()) // what cannot be read now may be the next time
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
