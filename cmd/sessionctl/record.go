package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
)

// recorderPatience is how long a recorder has to finish its file once it is told to stop.
const recorderPatience = 5 * time.Second

// record has the user's recorder write a voice message, until Enter is pressed or it ends by itself.
func (a *app) record(ctx context.Context) (client.File, error) {
	c, err := a.Open(ctx)
	if err != nil {
		return client.File{}, err
	}
	recorder, err := c.Preference(ctx, "recorder")
	if err != nil {
		return client.File{}, err
	}
	if recorder == "" {
		return client.File{}, cli.Fail("send --record", fault.New(fault.NotFound, "", "no program for it is set"),
			a.Self()+" settings set recorder "+render.Quote("ffmpeg -v error -f alsa -i default -c:a libopus -f ogg -"))
	}
	out := limited{most: media.MaxPicture}
	var said bytes.Buffer
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+recorder)
	cmd.Stdout, cmd.Stderr = &out, &said
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = recorderPatience
	if err := cmd.Start(); err != nil {
		return client.File{}, cli.Fail("send --record", err)
	}
	if (a.CannotPrompt || render.IsTerminal(a.In)) && !a.NoInput {
		fmt.Fprint(a.Err, "recording: Enter sends it, Ctrl-C does not ")
		go func() {
			if _, err := bufio.NewReader(a.In).ReadString('\n'); err == nil {
				_ = cmd.Process.Signal(os.Interrupt)
			}
		}()
	}
	ended := cmd.Wait()
	if ctx.Err() != nil {
		return client.File{}, cli.Fail("send --record: not sent", ctx.Err())
	}
	// Some say that they were interrupted, as they were told to: what counts is whether the file is whole.
	if _, _, err := media.Voice(out.Bytes()); err != nil {
		if ended != nil {
			err = fmt.Errorf("%w: %s", ended, bytes.TrimSpace(said.Bytes()))
		}
		return client.File{}, cli.Fail("send --record: the recorder wrote no Ogg with Opus", err,
			a.Self()+" settings get recorder")
	}
	return client.File{Name: time.Now().Format("voice 2006-01-02 15.04.05.ogg"), Data: &out}, nil
}

// limited keeps what is written, and refuses more than most bytes.
type limited struct {
	bytes.Buffer
	most int
}

func (l *limited) Write(b []byte) (int, error) {
	if l.Len()+len(b) > l.most {
		return 0, fault.New(fault.Limited, "record", "longer than %d MB", l.most>>20)
	}
	return l.Buffer.Write(b)
}
