package client

import (
	"context"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Search is a search query. Zero fields match everything.
type Search struct {
	// Text holds words that must all occur in the message or the names of its files, possibly inside longer
	// words. Case, accents, typography and variant forms of characters are ignored.
	Text  string
	Exact bool // match Text literally, including spaces

	Conversation string           // account or group ID
	From         *ident.AccountID // the author
	Since        time.Time        // only messages from this time on
	Has          Content          // required content besides text
	Limit        int              // 0: no limit
}

// Content is a kind of message content other than text.
type Content string

// The values of Search.Has.
const (
	HasFile  Content = "file" // of any kind
	HasImage Content = "image"
	HasVoice Content = "voice" // a voice message
	HasLink  Content = "link"  // to a web page, in the text
)

var link = regexp.MustCompile(`(?i)\bhttps?://\S`)

// Search returns the newest messages that s finds, newest first. Deleted messages and notices are not found.
// Errors: Invalid.
func (c *Client) Search(ctx context.Context, s Search) (out []Message, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	q := store.Search{Text: s.Text, Exact: s.Exact, Conversation: s.Conversation, Sender: s.From, Limit: s.Limit,
		FileNames: c.fileNames, Now: c.core.HidingTime()}
	if !s.Since.IsZero() {
		q.Since = unixms.Of(s.Since)
	}
	switch s.Has {
	case "":
	case HasLink:
		q.Part, q.Keep = "://", func(m *store.Message) bool { return link.MatchString(m.Text) }
	case HasFile, HasImage, HasVoice:
		q.Files, q.Keep = true, func(m *store.Message) bool { return has(m, s.Has) }
	default:
		return nil, fault.New(fault.Invalid, "search", "%q, want file, image, voice or link", s.Has)
	}
	err = c.core.View(func(tx *store.Tx) error {
		for _, r := range tx.Search(q) {
			out = append(out, c.message(tx, r))
		}
		return tx.Err()
	})
	return out, err
}

func (c *Client) fileNames(m *store.Message) (names string) {
	c.core.Failures.Try("search message "+m.ID.Short(), func() {
		if body, ok := content.DecodeBody(m.Body); ok {
			for _, f := range content.Attachments(body) {
				names += content.SafeName(f.GetName()) + "\n"
			}
		}
	})
	return names
}

// has reports whether a message has an attachment of a kind.
func has(m *store.Message, kind Content) bool {
	body, ok := content.DecodeBody(m.Body)
	if !ok {
		return false
	}
	return slices.ContainsFunc(content.Attachments(body), func(f *bodyv1.Attachment) bool {
		switch kind {
		case HasImage:
			return strings.HasPrefix(f.GetMediaType(), "image/")
		case HasVoice:
			return len(f.GetWaveform()) > 0
		}
		return kind == HasFile
	})
}

// Messages are indexed after a pause in traffic, or when many are pending. Those left at exit are indexed by
// the next run.
const (
	indexAfter = 2 * time.Second
	indexMany  = 2_000
	indexBatch = 512                    // messages per transaction, which blocks others for about 10 ms
	indexPause = 200 * time.Millisecond // between two batches in a browser
)

// indexDue returns when index is to run.
func (c *Client) indexDue(tx *store.Tx) (unixms.Time, bool) {
	pending := tx.Unindexed(indexMany)
	if pending >= indexMany {
		return 0, true
	}
	return unixms.Time(c.lastMessage.Load()).Add(indexAfter), pending > 0
}

// index adds all pending messages to the search index.
func (c *Client) index(ctx context.Context) error {
	for ctx.Err() == nil && core.Load(c.core, func(tx *store.Tx) bool { return tx.Unindexed(1) > 0 }) {
		if err := c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
			tx.IndexTexts(indexBatch)
			return tx.Err()
		}); err != nil {
			return core.WrapStoreError(err)
		}
		// WebAssembly has one thread without preemption, where each query of the page would wait for a batch.
		if runtime.GOOS == "js" {
			retry.Sleep(ctx, indexPause)
		}
	}
	return ctx.Err()
}
