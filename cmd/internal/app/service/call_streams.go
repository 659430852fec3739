package service

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/callio"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// drainTime lets the last packets of the input be played before the call ends.
const drainTime = 500 * time.Millisecond

type recordFunc = func(context.Context, *client.Call, io.Writer) error

var recorders = map[string]recordFunc{".ogg": callio.RecordOgg, ".opus": callio.RecordOgg,
	".pcm": callio.RecordPCM, ".raw": callio.RecordPCM, ".ivf": callio.RecordIVF}

// A stream sends or records one medium of an active call.
type stream struct {
	name string
	run  func(context.Context, *client.Call) error
}

// streams are the files and programs of a call.
type streams struct {
	sessionapi.CallMedia
	in, out []stream
	files   []io.Closer
	camera  bool
}

func (st *streams) options() call.Options { return call.Options{Video: st.Video || st.camera} }

func (st *streams) close() {
	for _, f := range st.files {
		_ = f.Close()
	}
}

// openStreams checks and opens the files before anyone's device rings. Without any it uses the settings
// recorder and player.
func (s *Service) openStreams(ctx context.Context, c *client.Client, r sessionapi.CallMedia) (*streams,
	error) {
	st := &streams{CallMedia: r}
	if r.Duration < 0 {
		return nil, s.usage("{duration} %s: want a duration above zero", r.Duration)
	}
	var err error
	if len(r.In)+len(r.Out) == 0 {
		err = s.useHeadset(ctx, c, st)
	} else if err = s.openInputs(st); err == nil {
		err = s.openOutputs(st)
	}
	if err != nil {
		st.close()
		return nil, err
	}
	return st, nil
}

func (s *Service) openInputs(st *streams) error {
	taken := map[bool]bool{}
	for _, name := range st.In {
		source, open := s.cfg.Stdin, callio.Open
		if ext := strings.ToLower(filepath.Ext(name)); name == "-" || ext == ".pcm" || ext == ".raw" {
			open = callio.OpenOrPCM
		}
		if name != "-" {
			f, err := s.cfg.Process.Open(name)
			if err != nil {
				return cli.Fail(s.param("in"), fault.Wrap(fault.Invalid, "", err))
			}
			source, st.files = f, append(st.files, f)
		} else if source == nil {
			return s.usage("{in} -: there is no stdin here; name a file")
		}
		in, err := open(source)
		if err != nil {
			return cli.Fail(s.param("in")+" "+name, err)
		}
		if taken[in.IsVideo()] {
			return s.usage("{in} %s: want at most one file of audio and one of video", name)
		}
		taken[in.IsVideo()] = true
		st.in = append(st.in, stream{s.param("in") + " " + name, func(ctx context.Context, c *client.Call) error {
			err := in.Play(ctx, c)
			if in.IsVideo() { // or the others would keep showing its last frame
				c.SetSending(call.Sending{Muted: c.Info().Sending.Muted})
			}
			return err
		}})
	}
	st.camera = taken[true]
	return nil
}

func (s *Service) openOutputs(st *streams) error {
	taken := map[bool]bool{}
	for _, name := range st.Out {
		ext, sink := strings.ToLower(filepath.Ext(name)), s.cfg.Stdout
		if name == "-" {
			ext = ".pcm"
		}
		record := recorders[ext]
		switch {
		case record == nil:
			return s.usage("{out} %s: want a name that ends in .ogg, .opus, .pcm or .ivf, or -", name)
		case taken[ext == ".ivf"]:
			return s.usage("{out} %s: want at most one file of audio and one of video", name)
		case name == "-" && sink == nil:
			return s.usage("{out} -: raw audio needs a pipe as stdout; name a file")
		case name != "-":
			f, err := s.cfg.Process.Create(name)
			if err != nil {
				return cli.Fail(s.param("out"), fault.Wrap(fault.Invalid, "", err))
			}
			sink, st.files = f, append(st.files, f)
		}
		taken[ext == ".ivf"] = true
		st.out = append(st.out, stream{s.param("out") + " " + name, func(ctx context.Context, c *client.Call) error {
			return record(ctx, c, sink)
		}})
	}
	return nil
}

// useHeadset starts the programs only once the call is active: what a recorder wrote earlier would be a
// lasting delay.
func (s *Service) useHeadset(ctx context.Context, c *client.Client, st *streams) error {
	recorder, errRecorder := c.Preference(ctx, "recorder")
	player, errPlayer := c.Preference(ctx, "player")
	if err := cmp.Or(errRecorder, errPlayer); err != nil {
		return err
	}
	if recorder == "" && player == "" {
		return cli.Fail("call", fault.New(fault.Invalid, "", "there is nothing to send or to hear with: "+
			"pass %s and %s, or set a recorder and a player", s.param("in"), s.param("out")), s.hint("help call"),
			s.hint("ui   # calls with the browser's microphone and camera"))
	}
	if recorder != "" {
		st.in = append(st.in, stream{"recorder", func(ctx context.Context, c *client.Call) error {
			pipe, err := s.cfg.Process.Pipe(recorder, false)
			if err != nil {
				return err
			}
			defer context.AfterFunc(ctx, func() { _ = pipe.Close() })()
			in, err := callio.OpenOrPCM(pipe)
			if err == nil {
				err = in.Play(ctx, c)
			}
			return errors.Join(err, pipe.Close())
		}})
	}
	if player != "" {
		st.out = append(st.out, stream{"player", func(ctx context.Context, c *client.Call) error {
			pipe, err := s.cfg.Process.Pipe(player, true)
			if err != nil {
				return err
			}
			return errors.Join(callio.RecordOgg(ctx, c, pipe), pipe.Close())
		}})
	}
	return nil
}

// attend runs the streams and reports the states until the call has ended. When ctx ends it hangs up.
func (s *Service) attend(ctx context.Context, c *client.Client, current *client.Call,
	st *streams) (*sessionapi.CallInfo, error) {
	defer current.Hangup()
	if note := CallPrivacyNote(ctx, c); note != "" {
		s.ui.Say("%s", note)
	}
	during, cancel := context.WithCancel(ctx)
	defer cancel()
	failed := make(chan error, 1)
	var recording sync.WaitGroup
	recording.Go(func() { st.run(during, current, &recording, failed) })
	s.reportStates(ctx, c, current)
	current.Hangup()
	recording.Wait()
	s.later(func(ctx context.Context) error { // the other account's devices learn of the end by mail
		s.sess.Linger(context.WithoutCancel(ctx), c)
		return nil
	})
	info := current.Info()
	doc := DescribeCall(ctx, c, info)
	select {
	case err := <-failed:
		return doc, err
	default:
		return doc, s.callError("call with "+doc.Name, info)
	}
}

// run starts the streams once the call is active, and hangs up when their work is done or one fails.
// recording does not include the inputs, which can be blocked in a read.
func (st *streams) run(ctx context.Context, c *client.Call, recording *sync.WaitGroup, failed chan<- error) {
	if c.WaitActive(ctx) != nil {
		return
	}
	start := func(wg *sync.WaitGroup, s stream) {
		wg.Go(func() {
			if err := s.run(ctx, c); err != nil && ctx.Err() == nil {
				select {
				case failed <- cli.Fail(s.name, fault.Wrap(fault.Invalid, "", err)):
				default:
				}
				c.Hangup()
			}
		})
	}
	for _, s := range st.out {
		start(recording, s)
	}
	for changed := time.Tick(100 * time.Millisecond); len(st.In) > 0 && !hasListener(c); {
		select { // files are not played to an empty room
		case <-changed:
		case <-c.Done():
			return
		}
	}
	var playing sync.WaitGroup
	for _, s := range st.in {
		start(&playing, s)
	}
	switch {
	case st.Duration > 0:
		retry.Wait(ctx, c.Done(), st.Duration)
		c.Hangup()
	case len(st.out) == 0:
		go func() {
			playing.Wait()
			retry.Wait(ctx, c.Done(), drainTime)
			c.Hangup()
		}()
	}
}

func hasListener(c *client.Call) bool {
	for _, p := range c.Info().Participants {
		if p.State == call.Active {
			return true
		}
	}
	return false
}

// reportStates tells the user of each change until the call or ctx ends.
func (s *Service) reportStates(ctx context.Context, c *client.Client, current *client.Call) {
	last, noted := "", map[string]bool{}
	var remarks []string
	for {
		changed := c.CallChanged()
		info := current.Info()
		d := DescribeCall(ctx, c, info)
		if line := stateLine(d, info.Rings); line != last && line != "" {
			last = line
			s.ui.Say("%s", line)
		}
		for _, remark := range d.Remarks() {
			if !slices.Contains(remarks, remark) {
				s.ui.Say("%s", remark)
			}
		}
		remarks = d.Remarks()
		for _, note := range info.Notes {
			if !noted[note] {
				noted[note] = true
				s.ui.Say("small cluster: %s", note)
			}
		}
		select {
		case <-changed:
		case <-current.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

func stateLine(d *sessionapi.CallInfo, rings bool) string {
	var others []string
	for _, p := range d.Participants {
		if p.State == string(call.Active) {
			others = append(others, p.Name)
		}
	}
	switch state := call.State(d.State); {
	case state == call.Ended:
		return ""
	case rings:
		return "it rings at " + d.Name
	case state == call.Calling:
		return "calling " + d.Name
	case state != call.Active:
		return d.State
	case len(others) == 0:
		return "waiting for others to join"
	}
	return "in a call with " + strings.Join(others, ", ")
}
