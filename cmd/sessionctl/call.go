package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) callCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "call",
		Short: "Make and answer voice and video calls",
		Long: `call makes calls with files, pipes or a headset; "sessionctl ui" makes them with the
browser's microphone and camera. Neither side of a call sees the other's IP address.

--in sends Ogg Opus, WAV, raw PCM or IVF with VP8. --out records .ogg, .pcm or .ivf. Each
can be given once for audio and once for video; - is stdin or stdout. Raw PCM is one channel
of 48 kHz with signed little-endian samples of 16 bits.

Without --in and --out, the settings recorder and player are the microphone and the speaker.
There is no echo cancellation, so use a headset.

A call lasts until either side hangs up, or --duration. With only --in it ends with the input.`,
		GroupID: "talk",
		Example: `  sessionctl call start bob --in hello.ogg --out reply.ogg --duration 30s
  sessionctl call answer --wait 10m --out message.ogg
  sessionctl settings set recorder "arecord -q -f S16_LE -r 48000 -t raw"
  sessionctl settings set player "mpv --no-video --profile=low-latency"
  sessionctl call start bob`,
	}
	simple := func(name string) *cobra.Command {
		return &cobra.Command{Use: name, Example: "  sessionctl call " + name, Args: exactly()}
	}
	var start sessionapi.CallStartRequest
	startCommand := bind(a, &cobra.Command{Use: "start PEER", Args: exactly("PEER"),
		Example: "  sessionctl call start bob --in talk.ogg --in talk.ivf"},
		(*service.Service).StartCall, withArgs(&start, &start.Peer), writeCall)
	a.mediaFlags(startCommand, &start.CallMedia)

	var answer sessionapi.CallAnswerRequest
	answerCommand := bind(a, simple("answer"), (*service.Service).AnswerCall, withArgs(&answer), writeCall)
	answerCommand.Flags().DurationVar(&answer.Wait, "wait", 0, "how long to wait for a call")
	a.mediaFlags(answerCommand, &answer.CallMedia)

	var mute sessionapi.CallMuteRequest
	muteCommand := bind(a, simple("mute"), (*service.Service).MuteCall, withArgs(&mute), writeCall)
	muteCommand.Flags().BoolVar(&mute.Off, "off", false, "unmute")

	var list sessionapi.CallListRequest
	lister := bind(a, listCommand("call"), (*service.Service).ListCalls, withArgs(&list), a.writeCalls)
	countFlag(lister, &list.Number, "number", "n", 20, "how many past calls")

	c.AddCommand(startCommand, answerCommand, muteCommand, lister,
		bind(a, simple("decline"), (*service.Service).DeclineCall, noParams, writeCall),
		bind(a, simple("hangup"), (*service.Service).Hangup, noParams, writeCall),
		bind(a, simple("stats"), (*service.Service).CallStats, noParams, writeCallStats),
		bind(a, simple("echo-test"), (*service.Service).EchoTest, noParams, writeEchoTest))
	return c
}

// mediaFlags completes a command that stays in a call. Meanwhile it serves other commands, such as hangup.
func (a *app) mediaFlags(c *cobra.Command, r *sessionapi.CallMedia) {
	f := c.Flags()
	f.StringArrayVar(&r.In, "in", nil, "send the audio or video in `FILE`")
	f.StringArrayVar(&r.Out, "out", nil, "record audio or video into `FILE`")
	f.BoolVar(&r.Video, "video", false, "ask for video although there is none to send")
	f.DurationVar(&r.Duration, "duration", 0, "hang up so long after the call has connected")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		a.alerts.InCall = true
		stop, err := a.openAndHost(cmd.Context())
		if err != nil {
			return err
		}
		defer stop()
		if slices.Contains(r.Out, "-") {
			a.Out = a.Err // the service still has stdout, for the audio
		}
		return run(cmd, args)
	}
}

func callLine(d *sessionapi.CallInfo) string {
	line := fmt.Sprintf("call with %s: %s", render.Printable(d.Name), d.State)
	if d.Reason != "" {
		line += " (" + strings.ReplaceAll(d.Reason, "_", " ") + ")"
	}
	if d.DurationMS > 0 {
		line += ", " + (time.Duration(d.DurationMS) * time.Millisecond).Round(time.Second).String()
	}
	if d.Muted && d.State != string(call.Ended) {
		line += ", muted"
	}
	return line
}

func writeCall(w io.Writer, _ render.Style, d *sessionapi.CallInfo) { fmt.Fprintln(w, callLine(d)) }

func writeCallStats(w io.Writer, _ render.Style, d *sessionapi.CallInfo) {
	fmt.Fprintln(w, callLine(d))
	writeCallPath(w, d)
}

func writeCallPath(w io.Writer, d *sessionapi.CallInfo) {
	if d.Relay != "" {
		fmt.Fprintf(w, "relay %s by %s\n", d.Relay[:8], strings.ToUpper(d.Transport))
	}
	if len(d.Participants) > 0 {
		t := render.NewTable("WITH", "STATE", "ROUND TRIP", "SENT", "RECEIVED", "LOST")
		for _, p := range d.Participants {
			t.Row(render.Printable(p.Name), p.State, fmt.Sprint(p.RTTMS, " ms"), fmt.Sprint(p.Sent),
				fmt.Sprint(p.Received), fmt.Sprint(p.Lost))
		}
		t.Write(w)
	}
	for _, remark := range d.Remarks() {
		fmt.Fprintln(w, render.Printable(remark))
	}
	for _, note := range d.Notes {
		fmt.Fprintln(w, "small cluster:", note)
	}
}

func writeEchoTest(w io.Writer, _ render.Style, d *sessionapi.EchoTest) {
	fmt.Fprintf(w, "connected in %d ms; the speech returned with a similarity of %.2f\n", d.ConnectMS,
		d.Similarity)
	writeCallPath(w, &d.CallInfo)
}

func (a *app) writeCalls(w io.Writer, _ render.Style, all sessionapi.Calls) {
	if len(all.Past) > 0 {
		t := render.NewTable("WHEN", "WITH", "CALL")
		for _, c := range all.Past {
			t.Row(render.Minute(time.Time(c.StartedAt), a.zone), render.Printable(c.Name),
				render.Printable(c.Text))
		}
		t.Write(w)
	} else if all.Current == nil && len(all.Groups) == 0 {
		fmt.Fprintln(w, "no calls")
	}
	for _, g := range all.Groups {
		fmt.Fprintf(w, "%s has a call with %s: %s call start %s\n", render.Printable(g.Name),
			render.Count(len(g.Members), "participant"), a.Self(), g.GroupID)
	}
	if all.Current != nil {
		fmt.Fprintln(w, callLine(all.Current))
	}
}
