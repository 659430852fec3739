package demo

import (
	"bytes"
	"context"
	"image"
	"image/color"
	"image/jpeg"
	"log/slog"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/testuser"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/node"
)

// script runs steps until one fails.
type script struct {
	ctx   context.Context
	err   error
	users []*testuser.User
}

func (s *script) do(step func() error) {
	if s.err == nil {
		s.err = step()
	}
}

// say sends a message and waits until the readers have it.
func (s *script) say(from *testuser.User, to ident.Peer, m client.Outgoing,
	readers ...*testuser.User) client.Ref {
	var sent client.Sent
	s.do(func() (err error) {
		sent, err = from.Send(s.ctx, to, m)
		return err
	})
	for _, u := range readers {
		s.do(func() (err error) {
			if u != from {
				_, err = u.Arrived.Await(s.ctx, sent.ID)
			}
			return err
		})
	}
	return client.Ref{Author: from.Account().ID, ID: sent.ID}
}

func (s *script) react(by *testuser.User, to client.Ref, emoji string) {
	s.do(func() error {
		_, err := by.Message(to).React(s.ctx, emoji)
		return err
	})
}

// Populate starts a cluster in dir, and creates the profiles alice and bob with some conversation, in the
// directories that profileDir names. They are closed when it returns. The cluster runs until stop.
func Populate(ctx context.Context, dir string, logger *slog.Logger,
	profileDir func(profile string) string) (stop func(), err error) {
	cluster, err := node.StartEmbedded(ctx, node.EmbeddedConfig{Name: "demo", Nodes: nodeCount, Dir: dir,
		NoOps: true, Logger: logger})
	if err != nil {
		return nil, err
	}
	s := &script{ctx: ctx}
	s.do(func() error { return cluster.WaitReady(ctx) })
	for _, name := range []string{"Alice", "Bob", "Carol", "Dave", "Erin"} {
		s.do(func() error {
			profile := strings.ToLower(name)
			u, _, err := testuser.New(ctx, name, name, client.Config{Dir: profileDir(profile),
				Cluster: cluster.ClusterFile(), Label: name + "'s laptop", Logger: logger})
			if err != nil {
				return err
			}
			s.users = append(s.users, u)
			if err := u.Username(profile).Claim(ctx, nil); err != nil {
				return err
			}
			return u.Username(profile).Show(ctx)
		})
	}
	if s.err == nil {
		s.converse()
	}
	for _, u := range s.users {
		s.do(func() error { return u.Flush(ctx) })
		u.Leave()
	}
	stop = func() { _ = cluster.Close() } // its files are about to be removed
	if s.err != nil {
		stop()
	}
	return stop, s.err
}

func (s *script) converse() {
	alice, bob, carol, dave, erin := s.users[0], s.users[1], s.users[2], s.users[3], s.users[4]
	friends := s.users[:4]
	id := func(u *testuser.User) ident.AccountID { return u.Account().ID }
	text := func(t string) client.Outgoing { return client.Outgoing{Text: t} }
	for _, u := range friends {
		for _, other := range slices.DeleteFunc(slices.Clone(friends),
			func(o *testuser.User) bool { return o == u }) {
			s.do(func() error {
				_, err := u.AddContact(s.ctx, id(other), "")
				return err
			})
		}
	}
	s.say(alice, id(alice), text("Pack: head torch, map, spare socks"))
	s.say(erin, id(alice), text("Hi! Dave says you organise the Saturday walks?"), alice)
	list := strings.NewReader("Boots\nRain jacket\nTwo litres of water\n")
	s.say(dave, id(alice), client.Outgoing{Files: []client.File{{Name: "packing list.txt", Data: list}}},
		alice)
	s.say(alice, id(carol), text("Is the tent still at your place?"), carol)
	s.say(carol, id(alice), text("Yes, I'll bring it on Friday ⛺"), alice)

	name := "Saturday hike"
	var group client.Group
	s.do(func() (err error) {
		group, err = alice.CreateGroup(s.ctx, client.GroupInfo{Name: &name}, client.GroupShared)
		return err
	})
	s.do(func() error { return alice.Group(group.ID).Add(s.ctx, 0, id(bob), id(carol), id(dave)) })
	for _, u := range friends {
		s.do(func() error {
			_, err := u.Group(group.ID).Wait(s.ctx, func(g client.Group) bool {
				return len(g.Members) == len(friends) &&
					!slices.ContainsFunc(g.Members, func(m client.GroupMember) bool { return m.Joined == 0 })
			})
			return err
		})
	}
	plan := s.say(alice, group.ID, text("The 8:12 train gets us to the trailhead by nine. Who is in?"),
		friends...)
	s.react(bob, plan, "👍")
	s.react(dave, plan, "👍")
	s.say(carol, group.ID, text("Count me in!"), friends...)
	s.say(carol, group.ID, text("The forecast says sun until four"), friends...)
	s.say(dave, group.ID, client.Outgoing{Text: "@Alice can you bring the map?",
		Mentions: []ident.AccountID{id(alice)}}, friends...)

	s.say(alice, id(bob), text("Did you make it to the top?"), bob)
	photo := s.say(bob, id(alice), client.Outgoing{Text: "Just in time for sunset",
		Files: []client.File{sunset()}}, alice)
	s.react(alice, photo, "❤️")
	s.say(alice, id(bob), client.Outgoing{Text: "Wow. Let's take that route on Saturday", ReplyTo: &photo.ID},
		bob)
	s.say(bob, id(alice), text("Good idea"), alice)
	s.say(bob, id(alice), text("It is steep at the end, so I'll bring the poles"), alice)
	s.do(func() error {
		all, err := alice.Messages(s.ctx, client.Filter{ID: &photo.ID})
		if err != nil {
			return err
		}
		downloaded, err := alice.SeekAttachment(s.ctx, all[0].Attachments[0])
		if err != nil {
			return err
		}
		return downloaded.Close()
	})
}

// sunset draws a photo of hills.
func sunset() client.File {
	const width, height = 960, 600
	img := image.NewRGBA(image.Rect(0, 0, width, height))
	for y := range height {
		for x := range width {
			u, v := float64(x)/width, float64(y)/height
			glow := math.Exp(-9 * math.Hypot(1.6*(u-.62), v-.44))
			c := [3]float64{90 + 330*v + 300*glow, 80 + 170*v + 420*glow, 170 - 110*v + 330*glow}
			for ridge := range 4 {
				r := float64(ridge)
				top := .52 + .115*r + .05*math.Sin((5+r)*u+2.2*r) + .018*math.Sin((17-2*r)*u+r) + .005*math.Sin(53*u+r)
				if cover := min(max((v-top)*height, 0), 1); cover > 0 {
					for i, shade := range [3]float64{165 - 42*r, 95 - 22*r, 135 - 25*r} {
						c[i] = (1-cover)*min(c[i], 255) + cover*(shade+60*(v-top))
					}
				}
			}
			img.SetRGBA(x, y, color.RGBA{uint8(min(c[0], 255)), uint8(min(c[1], 255)), uint8(min(c[2], 255)),
				255})
		}
	}
	var b bytes.Buffer
	_ = jpeg.Encode(&b, img, &jpeg.Options{Quality: 90}) // a buffer takes every write
	f := client.File{Name: "sunset.jpg", Data: &b}
	f.Width, f.Height, f.Preview = media.Preview(b.Bytes(), media.MaxPixels)
	return f
}
