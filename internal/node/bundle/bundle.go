// Package bundle collects a node's status, configuration, metrics, log and profiles for a bug report.
//
// A bundle is meant for strangers. It comes only from the admin socket, never from the node's files, and its texts are
// redacted.
package bundle

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/url"
	"slices"
	"sync"
	"time"
)

// partTimeout outlasts a status for which other nodes and the resolver do not answer.
const partTimeout = 20 * time.Second

// Header begins every bundle. It is that of a gzip stream with a comment and no time.
const Header = "\x1f\x8b\x08\x10\x00\x00\x00\x00\x00\xff" + comment

const (
	comment = "swarmd debug bundle"
	folder  = "swarmd-debug/"
)

// A Source returns a document of the admin socket.
type Source func(ctx context.Context, path string) ([]byte, error)

// Part is one file of a bundle.
type Part struct {
	Name string
	Err  error // set if it is missing

	path string
	data []byte
}

func (p *Part) fetch(ctx context.Context, get Source, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	p.data, p.Err = get(ctx, p.path)
}

// Collect fetches all parts, and profiles the processor for the duration cpu unless that is 0. It fails only if ctx ends or
// the node yields no part.
func Collect(ctx context.Context, get Source, cpu time.Duration) ([]*Part, error) {
	status := &Part{Name: "status.json", path: "status"}
	config := &Part{Name: "config.yaml", path: "debug/config"}
	log := &Part{Name: "log.txt", path: "debug/log"}
	parts := []*Part{status, config, log,
		{Name: "metrics.txt", path: "debug/metrics"},
		{Name: "goroutines.txt", path: "debug/goroutines"},
		{Name: "heap.pprof", path: "debug/heap"},
	}
	var all sync.WaitGroup
	for _, p := range parts {
		all.Go(func() { p.fetch(ctx, get, partTimeout) })
	}
	all.Wait()
	if !slices.ContainsFunc(parts, func(p *Part) bool { return p.Err == nil }) {
		return nil, cmp.Or(ctx.Err(), status.Err)
	}
	if cpu > 0 { // last, so that it does not show the work above
		profile := &Part{Name: "cpu.pprof", path: "debug/cpu?for=" + url.QueryEscape(cpu.String())}
		profile.fetch(ctx, get, cpu+partTimeout)
		parts = append(parts, profile)
	}
	r := newRedactor(status.data, config.data)
	for _, p := range []*Part{status, config, log} {
		p.data = []byte(r.redact(string(p.data)))
	}
	return parts, ctx.Err()
}

// Write writes parts as a .tar.gz. A missing part becomes a file NAME.error with the reason.
func Write(w io.Writer, parts []*Part, now time.Time) error {
	packed := gzip.NewWriter(w)
	packed.Comment = comment
	archive := tar.NewWriter(packed)
	for _, p := range parts {
		name, data := p.Name, p.data
		if p.Err != nil {
			name, data = name+".error", []byte(p.Err.Error()+"\n")
		}
		header := &tar.Header{Name: folder + name, Mode: 0o600, Size: int64(len(data)), ModTime: now.Truncate(time.Second)}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(data); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), packed.Close())
}
