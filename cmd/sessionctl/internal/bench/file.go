package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/testuser"
	"github.com/starling-swarm/starling/internal/fault"
)

// rounds is the number of transfers. The first is slower, because the processes are still allocating memory.
const rounds = 5

// File measures the transfer of size bytes between two new accounts, from Send to the recipient's last
// verified byte. It reports the median round and the peak memory, and then the latency of messages during one
// more upload.
func (r *Run) File(ctx context.Context, size int64) (doc sessionapi.BenchFile, err error) {
	from, to, leave, err := r.pair(ctx, r.config("sender"))
	if err != nil {
		return doc, err
	}
	defer leave()
	stop := r.Waiting("sending a file")
	defer stop()
	// The first one builds circuits between the two and fetches keys.
	if _, err := sendFile(ctx, from, to, 1); err != nil {
		return doc, err
	}
	memory := watchMemory()
	all := make([]fileTimes, rounds)
	for i := range all {
		if all[i], err = sendFile(ctx, from, to, size); err != nil {
			memory()
			return doc, err
		}
	}
	peak := memory()
	slices.SortFunc(all, func(a, b fileTimes) int { return cmp.Compare(a.whole(), b.whole()) })
	t := all[rounds/2]
	idle, busy, err := textsBeside(ctx, from, to, size)
	if err != nil {
		return doc, err
	}
	rate := func(d time.Duration) float64 { return float64(size) / 1e6 / d.Seconds() }
	return sessionapi.BenchFile{
		Cluster: r.Where, Size: size, Hops: hops, Sealed: ms(t.sealed),
		Rate: rate(t.whole()), Up: rate(t.up), Down: rate(t.down), FirstByte: ms(t.first),
		Memory: peak, Idle: ms(idle), Busy: ms(busy),
	}, nil
}

// fileTimes are the phases of a transfer.
type fileTimes struct {
	sealed time.Duration // until Send returned: the file is sealed in the profile
	up     time.Duration // from then until the recipient had the message
	down   time.Duration // from the recipient's asking for the file to its last byte
	first  time.Duration // from the same to its first byte
}

func (t fileTimes) whole() time.Duration { return t.sealed + t.up + t.down }

func sendFile(ctx context.Context, from, to *testuser.User, size int64) (t fileTimes, err error) {
	began := time.Now()
	sent, err := from.Send(ctx, to.Account().ID, withNoise(size))
	if err != nil {
		return t, err
	}
	t.sealed = time.Since(began)
	if _, err := to.Arrived.Await(ctx, sent.ID); err != nil {
		return t, err
	}
	t.up = time.Since(began) - t.sealed
	m, err := to.Messages(ctx, client.Filter{ID: &sent.ID})
	if err != nil {
		return t, err
	}
	if len(m) != 1 || len(m[0].Attachments) != 1 {
		return t, fault.New(fault.Internal, "measure file", "the message arrived without the file")
	}
	began = time.Now()
	in, err := to.OpenAttachment(ctx, m[0].Attachments[0])
	if err != nil {
		return t, err
	}
	defer in.Close()
	if _, err := io.ReadFull(in, make([]byte, 1)); err != nil {
		return t, err
	}
	t.first = time.Since(began)
	n, err := io.Copy(io.Discard, in)
	t.down = time.Since(began)
	if err == nil && n != size-1 {
		err = fmt.Errorf("the file has %d bytes, want %d", n+1, size)
	}
	return t, err
}

// noise is an incompressible file.
func noise(size int64) io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), size) }

func withNoise(size int64) client.Outgoing {
	return client.Outgoing{Files: []client.File{{Name: "noise", Size: size, Data: noise(size)}}}
}

// textsBeside sends texts of 1 KiB one after the other, first alone and then as long as a file is on its way
// to the nodes, and returns the median time of each.
func textsBeside(ctx context.Context, from, to *testuser.User, size int64) (idle, busy time.Duration,
	err error) {
	median := func(more func(n int) bool) (time.Duration, error) {
		var times []time.Duration
		for more(len(times)) {
			took, err := deliver(ctx, from, to, strings.Repeat("x", 1024))
			if err != nil {
				return 0, err
			}
			times = append(times, took)
		}
		return spread(times).p50, nil
	}
	if idle, err = median(func(n int) bool { return n < 100 }); err != nil {
		return 0, 0, err
	}
	sent, err := from.Send(ctx, to.Account().ID, withNoise(size))
	if err != nil {
		return 0, 0, err
	}
	stored := make(chan error, 1)
	go func() {
		_, err := to.Arrived.Await(ctx, sent.ID)
		stored <- err
	}()
	busy, err = median(func(n int) bool { return n == 0 || len(stored) == 0 })
	return idle, busy, errors.Join(err, <-stored)
}

// watchMemory samples the process's memory. The returned function stops it and returns the peak in bytes.
func watchMemory() (stop func() (peak int64)) {
	now := func() int64 {
		s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
		metrics.Read(s)
		return int64(s[0].Value.Uint64() - s[1].Value.Uint64())
	}
	end, most := make(chan struct{}), make(chan int64)
	go func() {
		peak := now()
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				peak = max(peak, now())
			case <-end:
				most <- max(peak, now())
				return
			}
		}
	}()
	return func() int64 { close(end); return <-most }
}
