package service

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/text/input"
)

func TestDurationsCountFromTheClustersTime(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3}, func(t *testing.T, w *swarmtest.World) {
		for _, skew := range []time.Duration{-3 * time.Minute, 3 * time.Minute} {
			ctx := t.Context()
			cfg := client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Dial: w.Dialer("alice")}
			c, _, err := client.Create(ctx, cfg, "alice")
			if err != nil {
				t.Fatal(err)
			}
			c.Close()
			cfg.Clock = func() time.Time { return time.Now().Add(skew) }
			// command runs f on a client that has just started, and checks the time that it returns.
			command := func(what string, f func(*Service) (time.Time, error)) {
				time.Sleep(skew.Abs()) // or the time of the last run would correct the clock
				sess := &session.Session{Report: Unattended{}}
				if sess.Client, err = client.Open(cfg); err != nil {
					t.Fatal(err)
				}
				defer sess.Close()
				got, err := f(New(Config{Session: sess, UI: Unattended{}}))
				if want := time.Now().Add(2 * time.Hour); err != nil || got.Sub(want).Abs() > 30*time.Second {
					t.Errorf("%s, clock off by %v: got %v, %v, want %v", what, skew, got, err, want)
				}
			}
			schedule := func(s *Service) (time.Time, error) {
				r := sessionapi.SendRequest{To: []string{"me"}}
				r.Text, r.At = "later", "2h"
				sent, err := s.Send(ctx, r)
				if err != nil {
					return time.Time{}, err
				}
				return sent[0].Scheduled.At, nil
			}
			command("schedule", schedule)
			command("mute", func(s *Service) (time.Time, error) {
				muted, err := s.Mute(ctx, sessionapi.ConvMuteRequest{Peer: "me", For: "2h"})
				return muted.Value.MutedUntil, err
			})
			command("link", func(s *Service) (time.Time, error) {
				if _, err := s.CreateGroup(ctx, sessionapi.GroupCreateRequest{Name: "club"}); err != nil {
					return time.Time{}, err
				}
				l, err := s.CreateLink(ctx, sessionapi.GroupLinkRequest{Group: "club", Expires: "2h"})
				return l.Link.Expires, err
			})
			if skew < 0 {
				cfg.Dial = unreachable
				command("schedule offline", schedule)
			}
		}
	})
}

func TestTimeInAnUnknownZoneIsRefused(t *testing.T) {
	for tz, known := range map[string]bool{"UTC": true, "UTC0": true, ":UTC": true, "JST-9": false, "Asia/Tokio": false, "/no/file": false} {
		s := New(Config{UI: Unattended{}, Zone: time.UTC, CheckZone: func() error { return process.CheckZone(tz) }})
		for typed, needsZone := range map[string]bool{"2h": false, "2031-03-01T08:00+09:00": false, "08:00": true, "2031-03-01 08:00": true} {
			_, err := s.parseTime("--at", typed, input.Future)
			if refused := err != nil && strings.Contains(err.Error(), tz); refused != (needsZone && !known) {
				t.Errorf("%q with TZ=%s: got %v", typed, tz, err)
			}
		}
	}
}

func unreachable(context.Context, string) (net.Conn, error) { return nil, errors.New("no route") }
