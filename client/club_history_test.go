package client_test

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/media"
)

const (
	clubMessages = 20_000 // invented ones
	clubPictures = 500
	largeAlbum   = 20
)

var clubSentences = []string{
	"Yes", "Count me in!", "👍", "Thanks, all.", "Who has the key to the boathouse?", "The river is high today, so take care.",
	"We need one more for the eight on Saturday at seven.", "I can drive, and have three seats left.",
	"The trailer leaves at six sharp, so please derig the boats the evening before and label every rigger.",
	"Has anybody seen a blue jacket? I left it on the bench by the slipway after the morning's outing.",
	"Wer kommt am Sonntag mit zur Regatta?", "Завтра тренировка в семь, не опаздывайте.", "明日の練習は七時からです。",
	"نلتقي غدًا عند النهر في السابعة.", "कल सुबह सात बजे मिलते हैं।", "¡Qué buena salida la de hoy!",
}

// A chronicle is the club's invented history.
type chronicle struct {
	*club
	rand     *rand.Rand
	photos   []photo
	all      []client.Past
	pictures int
	authors  []ident.AccountID // those who have joined so far
	behind   int64
	now      time.Time
}

type photo struct {
	data []byte
	client.Media
}

// inventHistory spreads the waves of joins over a year, and fills the time between them with messages.
func (c *club) inventHistory() {
	t := c.t
	rows, err := c.admin.Messages(t.Context(), client.Filter{Conversation: c.Group.String()})
	must(t, err)
	var waves [][]client.Message
	for i, m := range rows {
		if i == 0 || m.Notice != nil && rows[i-1].Notice == nil {
			waves = append(waves, nil)
		}
		waves[len(waves)-1] = append(waves[len(waves)-1], m)
	}
	h := &chronicle{club: c, rand: rand.New(rand.NewPCG(1, 1)), authors: c.Members[:1:1]}
	for i := range 12 {
		h.photos = append(h.photos, h.paint(i))
	}
	const year = 365 * 24 * time.Hour
	began, gaps := time.Now().Add(-year-3*time.Hour), len(waves)-1
	times := map[int64]time.Time{}
	for i, wave := range waves {
		h.now = began.Add(year / time.Duration(gaps) * time.Duration(i))
		for _, m := range wave {
			h.now = h.now.Add(time.Minute)
			times[m.Seq] = h.now
			h.behind = m.Seq
			if m.Notice == nil {
				h.authors = append(h.authors, m.From)
			}
		}
		if i < gaps {
			h.chat((clubMessages-finaleMessages)*(i+1)/gaps, began.Add(year/time.Duration(gaps)*time.Duration(i+1)))
		}
	}
	h.finale()
	if len(h.all) != clubMessages || h.pictures != clubPictures {
		t.Fatalf("got %d messages and %d pictures, want %d and %d", len(h.all), h.pictures, clubMessages, clubPictures)
	}
	must(t, c.admin.Invent(t.Context(), c.Group, h.all, times))
}

// paint returns a picture with enough detail that its preview is as large as a photo's.
func (h *chronicle) paint(n int) photo {
	size := []image.Point{{1280, 960}, {720, 960}, {960, 540}}[n%3]
	img := image.NewRGBA(image.Rectangle{Max: size})
	for y := range size.Y {
		for x := range size.X {
			ripple := 30 * math.Sin(float64(y)/9+3*math.Sin(float64(x)/float64(20+5*n)))
			img.SetRGBA(x, y, color.RGBA{uint8(40 + 15*n + int(ripple)), uint8(60 + 120*y/size.Y + int(ripple)),
				uint8(220 - 150*x/size.X), 255})
		}
	}
	var b bytes.Buffer
	must(h.t, jpeg.Encode(&b, img, &jpeg.Options{Quality: 50}))
	p := photo{data: b.Bytes()}
	p.Width, p.Height, p.Preview = media.Preview(p.data, media.MaxPixels)
	return p
}

// add appends a message. The result is valid until the next call.
func (h *chronicle) add(author ident.AccountID, text string) *client.Past {
	h.now = h.now.Add(20 * time.Second)
	p := client.Past{Ref: client.Ref{Author: author}, At: h.now, Behind: h.behind}
	p.Text = text
	for i := range p.Ref.ID {
		p.Ref.ID[i] = byte(h.rand.Uint32())
	}
	h.all = append(h.all, p)
	return &h.all[len(h.all)-1]
}

func (h *chronicle) anyone() ident.AccountID { return h.authors[h.rand.IntN(len(h.authors))] }

func (h *chronicle) attach(p *client.Past, pictures int) {
	for range pictures {
		h.pictures++
		photo := h.photos[h.pictures%len(h.photos)]
		p.Files = append(p.Files, client.File{Name: fmt.Sprintf("IMG_%04d.jpg", h.pictures), Data: bytes.NewReader(photo.data),
			Media: photo.Media})
	}
}

func (h *chronicle) quote(p *client.Past, n int) {
	quoted := h.all[n].Ref
	p.ReplyTo, p.ReplyToAuthor = &quoted.ID, &quoted.Author
}

func document(name string) []client.File {
	return []client.File{{Name: name, Data: strings.NewReader(strings.Repeat("Row, row, row your boat.\n", 2000))}}
}

// Messages, by their number, that the finale's reply leads to: it quotes the second, which quotes the first.
const (
	oldQuestion = 1_000
	oldAnswer   = 10_000
)

// chat adds messages until there are total, the last one before a time.
func (h *chronicle) chat(total int, until time.Time) {
	author := h.anyone()
	for n := len(h.all); n < total; n++ {
		if h.rand.IntN(4) > 0 { // otherwise the author goes on
			author = h.anyone()
			h.now = h.now.Add(until.Sub(h.now) / time.Duration(total-n+1))
		}
		p := h.add(author, clubSentences[h.rand.IntN(len(clubSentences))])
		due := (clubPictures-largeAlbum-1)*(n+1)/(clubMessages-finaleMessages) - h.pictures
		switch {
		case n == oldQuestion:
			p.Text = "What is the code of the gate?"
		case n == oldAnswer:
			p.Text = "The code of the gate is 1847"
			h.quote(p, oldQuestion)
		case due > 0 && (h.pictures%20 < 15 || due == 5 || n == total-1): // single pictures, and then an album
			h.attach(p, due)
			if h.pictures%3 > 0 {
				p.Text = ""
			}
		case n%500 == 250:
			p.Text, p.Files = "", document(fmt.Sprintf("Minutes of committee meeting %d.txt", n/500+1))
		case n%200 == 100:
			p.Text = fmt.Sprintf("The results are at https://regatta.example/results/%d", n/200+1)
		case n%100 == 99:
			h.quote(p, h.rand.IntN(n))
		case n%12 == 11:
			h.quote(p, n-1-h.rand.IntN(10))
		case n%10 == 3:
			p.Reactions = []client.Reaction{{Emoji: "👍", From: h.anyone()}, {Emoji: "❤️", From: h.anyone()}}
		}
	}
}

const finaleMessages = 9

// finale adds one of everything, so that the end of the conversation shows it.
func (h *chronicle) finale() {
	h.add(h.Marias[0], "I am the Maria who coxes")
	h.add(h.Marias[1], "And I am the Maria who sculls")
	h.add(h.Nicknamed, "The accounts for this year").Files = document("Annual accounts of the Riverside Rowing Club.txt")
	const url = "https://regatta.example/entries"
	h.add(h.anyone(), "Entries are open: "+url).Link = &client.Link{URL: url, Title: "Entries for the spring regatta"}
	h.attach(h.add(h.anyone(), "Sunrise at the boathouse"), 1)
	h.attach(h.add(h.anyone(), "All the photos of the regatta"), largeAlbum)
	won := h.add(h.Members[0], "We won the cup!")
	for i := range 30 {
		won.Reactions = append(won.Reactions, client.Reaction{From: h.Members[3+13*i],
			Emoji: []string{"🎉", "🎉", "🎉", "❤️", "❤️", "👏"}[i%6]})
	}
	poll := h.add(h.Members[0], "")
	poll.Poll = &client.OutgoingPoll{Question: "When shall we have the summer party?",
		Options: []string{"Friday", "Saturday", "Sunday"}}
	poll.Votes = map[ident.AccountID]int{}
	for i := 1; i < clubMembers; i += 2 {
		poll.Votes[h.Members[i]] = h.rand.IntN(3)
	}
	h.quote(h.add(h.anyone(), "Is that still the code?"), oldAnswer)
}
