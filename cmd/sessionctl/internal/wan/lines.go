package wan

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/retry"
)

// A slowLine is a client's line with a file that takes it ten seconds or more.
type slowLine struct {
	name, what string
	rate       int
	loss       float64
	size       int
	share      float64 // of plain TCP's speed that is wanted, in percent
	pairs      int     // that have such lines, each with other paths
}

var slowLines = []slowLine{
	{"1mbit", "1 Mbit/s, 3 MB", memnet.Mbit, 0, 3_000_000, 70, pairs},
	{"5mbit", "5 Mbit/s, 6 MB", 5 * memnet.Mbit, 0, 6_000_000, 70, pairs},
	{"lossy", "5 Mbit/s with 2 % loss, 3 MB", 5 * memnet.Mbit, 0.02, 3_000_000, 50, 1},
}

// lines moves a file over each slow line while texts are sent beside it, and compares that with plain TCP and
// with texts alone.
var lines = Scenario{
	Name: "lines",
	Rows: func() (rows []Row) {
		for _, l := range slowLines {
			rows = append(rows,
				Row{Name: l.name + "_up", What: l.what + ": up", Unit: "% of TCP", Wanted: l.share, AtLeast: true},
				Row{Name: l.name + "_down", What: l.what + ": down", Unit: "% of TCP", Wanted: l.share, AtLeast: true},
				Row{Name: l.name + "_wire", What: l.what + ": on the wire for each byte", Quantile: 1, Unit: "bytes",
					Wanted: 1.25},
				Row{Name: l.name + "_text_up", What: l.what + ": a text beside the upload", Unit: "times", Wanted: 2},
				Row{Name: l.name + "_text_down", What: l.what + ": a text beside the download", Unit: "times",
					Wanted: 2})
		}
		return rows
	}(),
	Play: func(ctx context.Context, w *World) error {
		return together(len(slowLines), func(i int) error {
			l := slowLines[i]
			return together(l.pairs, func(pair int) error { return l.play(ctx, w, l.name+"-"+strconv.Itoa(pair)) })
		})
	},
}

func (l slowLine) play(ctx context.Context, w *World, pair string) error {
	a, b, err := w.Contacts(ctx, "alice-"+pair, "bob-"+pair)
	if err != nil {
		return err
	}
	w.Net.Shape(memnet.Quality{Delay: w.Delay, Rate: l.rate, Loss: l.loss}, a.Name, b.Name, pair)
	if err := errors.Join(a.Start(ctx), b.Start(ctx)); err != nil {
		return err
	}
	tcp, err := w.plainTCP(ctx, pair, l.size)
	if err != nil {
		return err
	}
	var id ident.MessageID
	if err := l.measure(ctx, w, "up", a, b, tcp, func() (took time.Duration, err error) {
		id, took, err = w.upload(ctx, a, b, l.size)
		return took, err
	}); err != nil {
		return err
	}
	return l.measure(ctx, w, "down", b, a, tcp, func() (time.Duration, error) { return w.download(ctx, b, id) })
}

// measure records the rows of one transfer by u, during which u writes to peer every second.
func (l slowLine) measure(ctx context.Context, w *World, way string, u, peer *User, tcp time.Duration,
	transfer func() (time.Duration, error)) error {
	beside := u.Service.Interactive(service.Unattended{})
	text := func() (time.Duration, error) {
		start := time.Now()
		_, err := send(ctx, beside, peer.ID, "stored")
		return time.Since(start), err
	}
	host := w.Net.Host(u.Name)
	var perText int64 // bytes on the wire, which are not the file's
	alone := make([]time.Duration, 3)
	for i := range alone {
		before := host.WireBytes()
		took, err := text()
		if err != nil {
			return err
		}
		alone[i], perText = took, host.WireBytes()-before
	}
	slices.Sort(alone)
	moving, moved := context.WithCancel(ctx)
	defer moved()
	before := host.WireBytes()
	err := together(2, func(i int) error {
		if i == 0 {
			defer moved()
			took, err := transfer()
			w.Record(l.name+"_"+way, 100*float64(tcp)/float64(took))
			return err
		}
		for retry.Sleep(moving, time.Second) == nil {
			took, err := text()
			if err != nil {
				return err
			}
			before += perText
			w.Record(l.name+"_text_"+way, float64(took)/float64(alone[1]))
		}
		return nil
	})
	w.Record(l.name+"_wire", float64(host.WireBytes()-before)/float64(l.size))
	return err
}

// plainTCP returns the time that a host takes to connect to a node, send it size bytes, and learn that they
// arrived.
func (w *World) plainTCP(ctx context.Context, host string, size int) (took time.Duration, err error) {
	l, err := w.Net.Host(NodeHost(0)).Listen("tcp", ":0")
	if err != nil {
		return 0, err
	}
	defer l.Close()
	start := time.Now()
	near, err := w.Net.Host(host).DialContext(ctx, "tcp", l.Addr().String())
	if err != nil {
		return 0, err
	}
	defer near.Close()
	far, err := l.Accept()
	if err != nil {
		return 0, err
	}
	err = together(2, func(i int) (err error) {
		if i == 0 {
			_, err = io.CopyN(io.Discard, far, int64(size))
			return errors.Join(err, far.Close())
		}
		if _, err = near.Write(make([]byte, size)); err == nil {
			_, err = io.Copy(io.Discard, near)
		}
		return err
	})
	return time.Since(start), err
}
