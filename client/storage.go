package client

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// DefaultDownloadSize is a value for [Config.DownloadSize] that covers every file of a cluster with default limits.
const DefaultDownloadSize = 100 << 20

// StartDownloads turns on the download queue, as [Config.DownloadSize] does, until stop is called. With a size of 0
// it downloads nothing unless SetDownloadSize has stored another.
func (c *Client) StartDownloads(size int64) (stop func()) { return c.files.StartQueue(size) }

// DownloadSize returns what SetDownloadSize has stored, if anything.
func (c *Client) DownloadSize(ctx context.Context) (bytes int64, set bool, err error) {
	if err := ctx.Err(); err != nil {
		return 0, false, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		bytes, set = attachments.DownloadSize(tx)
		return tx.Err()
	})
	return bytes, set, err
}

// SetDownloadSize stores the user's choice of the largest file that the download queue of this device fetches. It
// takes precedence over the size with which a program turns the queue on. 0 means none, and a negative size removes
// the choice.
func (c *Client) SetDownloadSize(ctx context.Context, bytes int64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.files.SetDownloadSize(bytes)
}

// WaitDownloads returns once the download queue has tried each of its files. Those that failed stay queued. It needs
// Run. Errors: Limited (the rest do not fit on the disk), ctx's.
func (c *Client) WaitDownloads(ctx context.Context) error { return c.files.WaitQueue(ctx) }

// DownloadsPaused reports whether files in the download queue wait for space. An EventNotice tells when they begin to.
func (c *Client) DownloadsPaused() bool { return c.files.QueueFull() }

// Storage describes the space that a profile takes on its device. Sizes are in bytes.
type Storage struct {
	Conversations []ConversationStorage // those with files on this device, largest first
	Files         int64                 // of all conversations; a file that several have counts once
	Messages      int64                 // the store, with texts, previews and contacts
	Free          int64                 // on the disk, or of the browser's quota; -1: unknown

	Queued      int // files that the download queue has yet to fetch; 0 while it is off
	QueuedBytes int64
	Paused      bool // some of them wait for space
}

// ConversationStorage is the space that the files of one conversation take.
type ConversationStorage struct {
	Conversation string
	FileSpace
}

// FileSpace counts files on this device.
type FileSpace struct {
	Files int
	Bytes int64
	// Those of them that have expired on the nodes, and so cannot be downloaded again.
	Expired      int
	ExpiredBytes int64
	NextExpiry   time.Time // of the others; zero: there are none
}

// spaceOf adds up files, of which several may be the same.
func spaceOf(files []attachments.StoredFile, now unixms.Time) (s FileSpace) {
	seen := map[store.FileID]bool{}
	for _, f := range files {
		if seen[f.ID] {
			continue
		}
		seen[f.ID] = true
		s.Files++
		s.Bytes += f.Bytes
		if expiry := f.ExpiresAt.Time(); f.ExpiresAt <= now {
			s.Expired++
			s.ExpiredBytes += f.Bytes
		} else if s.NextExpiry.IsZero() || expiry.Before(s.NextExpiry) {
			s.NextExpiry = expiry
		}
	}
	return s
}

// Storage returns the space that the profile takes, by conversation.
func (c *Client) Storage(ctx context.Context) (s Storage, err error) {
	if err := ctx.Err(); err != nil {
		return s, err
	}
	files, err := c.files.Stored()
	if err != nil {
		return s, err
	}
	now, byConversation := c.core.NowMS(), map[string][]attachments.StoredFile{}
	for _, f := range files {
		byConversation[f.Conversation] = append(byConversation[f.Conversation], f)
	}
	for id, files := range byConversation {
		s.Conversations = append(s.Conversations, ConversationStorage{id, spaceOf(files, now)})
	}
	slices.SortFunc(s.Conversations, func(a, b ConversationStorage) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Conversation, b.Conversation))
	})
	s.Files, s.Free = spaceOf(files, now).Bytes, -1
	if free, _, ok := c.files.Space(); ok {
		s.Free = free
	}
	queue, err := c.files.QueueStatus()
	if err != nil {
		return s, err
	}
	s.Queued, s.QueuedBytes, s.Paused = queue.Files, queue.Bytes, c.DownloadsPaused()
	err = c.core.View(func(tx *store.Tx) error {
		s.Messages = tx.Size()
		return tx.Err()
	})
	return s, err
}

// Freeing selects the files for [ConversationHandle.FreeFiles]. The zero value selects those that the nodes still have.
type Freeing struct {
	Expired bool      // also those that have expired on the nodes, and so cannot be downloaded again
	Before  time.Time // only those of messages from before this time; zero: of any time
	DryRun  bool      // only count them
}

// FreeFiles removes files of the conversation from this device, and returns how many. Their messages stay, and so do
// the files of messages that are yet to be sent. A file that another conversation has too frees no bytes. The download
// queue does not fetch freed files again, but opening one does until it expires.
func (h ConversationHandle) FreeFiles(ctx context.Context, which Freeing) (FileSpace, error) {
	if err := ctx.Err(); err != nil {
		return FileSpace{}, err
	}
	now := h.c.core.NowMS()
	files, err := h.c.files.Freeable(h.peer.String(), func(f attachments.StoredFile) bool {
		return (which.Expired || f.ExpiresAt > now) && (which.Before.IsZero() || f.StoredAt.Time().Before(which.Before))
	})
	if err == nil && !which.DryRun {
		err = h.c.files.Free(files)
	}
	return spaceOf(files, now), err
}
