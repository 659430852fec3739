package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// detailedPreview returns a JPEG of close to the largest size, like the preview of a photo of foliage.
func detailedPreview(t *testing.T, r *rand.Rand) []byte {
	img := image.NewRGBA(image.Rect(0, 0, 192, 144))
	for i := range img.Pix {
		img.Pix[i] = byte(i/4%192/2 + r.IntN(128))
	}
	for quality := 60; ; quality -= 5 {
		var b bytes.Buffer
		must(t, jpeg.Encode(&b, img, &jpeg.Options{Quality: quality}))
		if b.Len() <= client.MaxPreview {
			return b.Bytes()
		}
	}
}

// album returns n photos whose names have nameSize bytes.
func album(preview []byte, n, nameSize int) (files []client.File) {
	for i := range n {
		name := fmt.Sprintf("%0*d.jpg", nameSize-4, i)
		files = append(files, client.File{Name: name, Data: strings.NewReader(name),
			Media: client.Media{Width: 4032, Height: 3024, Preview: preview}})
	}
	return files
}

// longText returns a text of the largest size.
func longText(start string) string {
	text := start + " https://example.com/" + strings.Repeat("p", 2028) + " "
	text += strings.Repeat("Grüße ", (client.MaxText-len(text))/len("Grüße "))
	return text + strings.Repeat(".", client.MaxText-len(text))
}

// largest returns a message at all limits at once.
func largest(preview []byte, text string, replyTo ident.MessageID) client.Outgoing {
	m := client.Outgoing{Text: text, ReplyTo: &replyTo, Files: album(preview, client.MaxFiles, 200),
		Expire: &client.Timer{After: 7 * 24 * time.Hour},
		Link: &client.Link{URL: strings.Fields(text)[1], Title: strings.Repeat("t", 512),
			About: strings.Repeat("a", 1024), Picture: preview}}
	for i := range client.MaxMentions {
		key := private.KeyOf([32]byte{byte(i)}).Signing().Public()
		m.Mentions = append(m.Mentions, ident.AccountID(append([]byte{ident.AccountType}, key[:]...)))
	}
	return m
}

// showsAlbum fails unless d has the text with all its files, and returns the message.
func showsAlbum(t *testing.T, d *device, text string, files int) client.Message {
	t.Helper()
	all, err := d.Messages(t.Context(), client.Filter{})
	must(t, err)
	for _, m := range all {
		if m.Text == text && len(m.Attachments) == files {
			return m
		}
	}
	t.Fatalf("%s lacks %.20q with %d files", d.cfg.Label, text, files)
	return client.Message{}
}

func TestAlbumsArriveWithAllPreviews(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all, group := band(t, m, "Alice", "Bob")
		alice, bob := all[0], all[1]
		preview := detailedPreview(t, testenv.Rand(t))
		for _, n := range []int{20, client.MaxFiles} {
			for _, to := range []ident.Peer{bob.id(), group} {
				text := fmt.Sprint(n, " photos for ", to)
				_, err := alice.Send(patient(t), to, client.Outgoing{Text: text, Files: album(preview, n, 12)})
				must(t, err)
				time.Sleep(time.Minute)
				for _, a := range showsAlbum(t, bob, text, n).Attachments {
					if c, err := jpeg.DecodeConfig(bytes.NewReader(a.Preview)); err != nil || c.Width < 96 {
						t.Fatalf("%s: got a preview %d pixels wide, %v, want at least 96", text, c.Width, err)
					}
				}
			}
		}
	})
}

// The sender's and the recipient's chains, and the profile, also have their largest sizes.
func TestMessageAtAllLimitsReachesEveryDevice(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		preview := detailedPreview(t, testenv.Rand(t))
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		laptop := link(t, m, alice, words, "laptop")
		for _, d := range []*device{alice, bob} {
			for d.Account().Generation < account.MaxLinks {
				must(t, d.Rotate(patient(t)))
			}
		}
		must(t, alice.SetPicture(patient(t), preview))
		must(t, alice.Rename(patient(t), strings.Repeat("𝒜", 64)))
		first := bob.send(t, alice.id(), "first")
		time.Sleep(time.Minute)

		var shown []string
		exchange := func(to ident.Peer, replyTo ident.MessageID) {
			t.Helper()
			text, edited := longText("to:"+to.String()), longText("edited:"+to.String())
			_, err := alice.Send(patient(t), to, largest(preview, text, replyTo))
			must(t, err)
			time.Sleep(time.Minute)
			got := showsAlbum(t, bob, text, client.MaxFiles)
			showsAlbum(t, laptop, text, client.MaxFiles)

			// An edit can lengthen a text whose previews took all the room.
			short, err := alice.Send(patient(t), to, client.Outgoing{Text: "short", Files: album(preview, 32, 200)})
			must(t, err)
			_, err = alice.Message(client.Ref{Author: alice.id(), ID: short.ID}).Edit(patient(t), edited)
			must(t, err)
			time.Sleep(time.Minute)
			showsAlbum(t, laptop, edited, client.MaxFiles)

			forward := append(showsAlbum(t, bob, edited, client.MaxFiles).Attachments[:16], got.Attachments[:16]...)
			_, err = bob.Send(patient(t), alice.id(), client.Outgoing{Text: longText("back:" + to.String()),
				Forward: forward})
			must(t, err)
			time.Sleep(time.Minute)
			shown = append(shown, text, edited, longText("back:"+to.String()))
		}
		exchange(bob.id(), first.ID)
		g := alice.group(t, "band")
		alice.add(t, g.ID, bob)
		bob.in(t, g.ID, "both are members", members(2))
		exchange(g.ID, alice.send(t, g.ID, "second").ID)

		tablet := link(t, m, alice, words, "tablet")
		awaitHistory(t, tablet)
		for _, text := range shown {
			showsAlbum(t, tablet, text, client.MaxFiles)
		}
	})
}

func TestUndeliverableMessagesAreRefused(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all := friends(t, m, "Alice", "Bob")
		files := album(nil, 1, 12)
		files[0].Type = "image/" + strings.Repeat("x", 123)
		for name, out := range map[string]client.Outgoing{
			"a long media type":   {Files: files},
			"an empty attachment": {Forward: []client.Attachment{{}}},
		} {
			if _, err := all[0].Send(patient(t), all[1].id(), out); !errors.Is(err, fault.Invalid) {
				t.Errorf("%s: got %v, want invalid", name, err)
			}
		}
	})
}
