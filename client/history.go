package client

import (
	"context"
	"math"
	"time"

	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/internal/ident"
)

// HistoryTransfer is a running or completed transfer of history between two devices of the account.
type HistoryTransfer struct {
	Device   ident.DeviceID // the other device
	Outgoing bool
	Messages int // stored or applied so far
	Total    int

	// The sender's files follow the messages; see Client.LimitHistoryFiles.
	Files      int64 // bytes stored or applied so far
	FilesTotal int64
	FilesLeft  int // files omitted because of the limit

	Done   bool
	MadeAt time.Time
	Backup bool // it comes from the history backup after a recovery, and Device is zero
}

// KeepHistory stops this client from automatically sending its history to the devices that it links. No device then
// sends earlier messages to them, or to the devices that they link. DeviceHandle.SendHistory still works.
func (c *Client) KeepHistory(keep bool) { c.histories.Withhold(keep) }

const (
	// AllHistoryFiles is the default for LimitHistoryFiles.
	AllHistoryFiles int64 = math.MaxInt64
	// HistoryFiles is the most bytes of files that follow the messages which another device has missed.
	HistoryFiles = 200e6
)

// LimitHistoryFiles sets how many bytes of files this client sends with a history, preferring the smallest; 0 means
// none.
func (c *Client) LimitHistoryFiles(bytes int64) { c.histories.LimitFiles(bytes) }

// Histories returns this device's running transfers and the histories that it has received.
func (c *Client) Histories(ctx context.Context) (out []HistoryTransfer, err error) {
	all, err := c.histories.List(ctx)
	if err != nil {
		return nil, err
	}
	backup, err := c.backups.Status()
	if backup.Restore != nil {
		all = append(all, *backup.Restore)
	}
	for _, t := range all {
		out = append(out, HistoryTransfer(t))
	}
	return out, err
}

// WaitHistories returns once the histories and the backup that are being received have been applied. Progress is published
// as EventHistory. It needs Run. Errors: ctx's.
func (c *Client) WaitHistories(ctx context.Context) error {
	if err := c.backups.WaitRestored(ctx); err != nil {
		return err
	}
	return c.histories.Wait(ctx, histories.Incoming)
}

// WaitHistoriesSent returns once the histories that are being sent are stored. It needs Run. Errors: ctx's.
func (c *Client) WaitHistoriesSent(ctx context.Context) error {
	return c.histories.Wait(ctx, histories.Outgoing)
}
