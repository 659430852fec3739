package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/rig"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var clubDir = flag.String("club", "", "write a cluster with a group of 400, and its admin's profile, to `DIR`")

// Members are numbered in the order of their joining, and the admin is 0.
const (
	clubMembers = 400
	clubWave    = 19 // members that join together

	firstMaria  = 3
	secondMaria = 390 // her profile is kept
	nicknamed   = 6
	requester   = 396 // sends the admin a message request
)

// writes reports whether a member is among the authors of the history. The others never send a message, so the admin
// knows only what joining tells about them.
func writes(member int) bool { return member%3 == 0 }

func isClubContact(member int) bool { return writes(member) && member <= 60 }

func clubName(member int) string {
	if member == firstMaria || member == secondMaria {
		return "Maria"
	}
	scripts := [][2][]string{
		{{"Maximiliane", "Jean-Baptiste", "Oluwadamilare", "Guðrún", "Przemysław", "Ana Sofía", "Bartholomew", "Thị Phương"},
			{"von Hohenzollern-Sigmaringen", "Featherstonehaugh", "de la Cruz Fernández y Ortega", "Papadopoulos-Lindqvist",
				"Okonkwo", "Wiśniewska-Brzęczyszczykiewicz", "Ng", "van der Westhuizen", "O’Shaughnessy", "Nguyễn", "Berg"}},
		{{"Александра", "Вячеслав", "Анастасия", "Святослав", "Екатерина", "Ярослав", "Людмила", "Тимофей"},
			{"Шевченко", "Константиненко", "Бондаренко", "Черных", "Ковальчук", "Преображенских", "Мельник", "Седых", "Ткач",
				"Гончаренко", "Лысенко"}},
		{{"عبد الرحمن", "فاطمة الزهراء", "محمد", "نور الهدى", "خديجة", "يوسف", "ليلى", "إبراهيم"},
			{"بن عبد العزيز الهاشمي", "القحطاني", "المصري", "الأندلسي", "الخطيب", "النجار", "حداد", "البغدادي", "منصور",
				"الشامي", "درويش"}},
		{{"勅使河原", "長谷川", "佐々木", "五十嵐", "小笠原", "東海林", "西園寺", "高橋"},
			{"さくら", "健太郎", "美智子", "龍之介", "ひなた", "大輔", "由紀恵", "翔", "千代子", "悠真", "あおい"}},
		{{"लक्ष्मी", "वेंकटेश", "अनन्या", "सिद्धार्थ", "प्रियंका", "राजेन्द्र", "मीनाक्षी", "अर्जुन"},
			{"सुब्रमण्यम", "चतुर्वेदी", "श्रीवास्तव", "शर्मा", "देशपांडे", "मुखर्जी", "अय्यर", "त्रिपाठी", "कुलकर्णी", "जोशी",
				"पटेल"}},
	}
	script, n := scripts[member%len(scripts)], member/len(scripts)
	return script[0][n%len(script[0])] + " " + script[1][n%len(script[1])]
}

// A club is the group while it is built. Its exported fields are written to club.json.
type club struct {
	Group   ident.GroupID
	Phrase  string // the admin's
	Members []ident.AccountID
	Waiting []ident.AccountID // their requests to join await the admin

	Marias               [2]ident.AccountID
	Nicknamed, Requester ident.AccountID

	t       *testing.T
	cluster *swarmtest.Cluster
	admin   *device
}

// TestClub builds the fixture that test/browser/club_test.go describes. Accounts, joins and requests are real. The year of
// messages is invented, because 400 clients would need hours for it.
func TestClub(t *testing.T) {
	testenv.Long(t)
	if *clubDir == "" {
		t.Skip("-club says where to")
	}
	c := &club{t: t, Members: make([]ident.AccountID, clubMembers)}
	c.cluster = swarmtest.Start(t, node.EmbeddedConfig{Name: "club", Nodes: 1, NoOps: true,
		Dir: filepath.Join(*clubDir, "cluster")})
	cfg := config(t, c.cluster, "laptop")
	cfg.Dir = filepath.Join(*clubDir, "admin", "profiles", "default")
	c.admin, c.Phrase = createWith(t, cfg, "Alice")
	c.admin.events.Close()
	c.Members[0] = c.admin.id()
	g, err := c.admin.CreateGroup(patient(t), client.GroupInfo{Name: new("Riverside Rowing Club"),
		Description: new("Outings, races and everything else of the boathouse.")}, client.GroupShared)
	must(t, err)
	c.Group = g.ID
	link, err := c.admin.Group(g.ID).CreateLink(patient(t), time.Now().Add(24*time.Hour), clubMembers-1, 0)
	must(t, err)
	for first := 1; first < clubMembers; first += clubWave {
		c.admit(link.Link, first, min(first+clubWave, clubMembers))
	}
	c.Marias = [2]ident.AccountID{c.Members[firstMaria], c.Members[secondMaria]}
	c.Nicknamed, c.Requester = c.Members[nicknamed], c.Members[requester]
	must(t, c.admin.Contact(c.Nicknamed).SetNick(t.Context(), "Grumpy treasurer"))
	c.holdRequests(4)
	c.inventHistory()
	for i, id := range c.Members {
		if i > 0 && isClubContact(i) {
			_, err := c.admin.Conversation(id).MarkRead(t.Context())
			must(t, err)
		}
	}
	_, err = c.admin.Conversation(g.ID).MarkRead(t.Context())
	must(t, err)
	must(t, c.admin.Conversation(g.ID).Pin(t.Context()))
	must(t, c.admin.Idle(patient(t)))
	facts, err := json.Marshal(c)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(*clubDir, "club.json"), facts, 0o600))
}

// together runs f for the accounts from first to before end, and returns when all have ended.
func (c *club) together(first, end int, f func(ctx context.Context, member int) error) {
	c.t.Helper()
	g, ctx := errgroup.WithContext(patient(c.t))
	for i := first; i < end; i++ {
		g.Go(func() error {
			if err := f(ctx, i); err != nil {
				return fmt.Errorf("member %d: %w", i, err)
			}
			return nil
		})
	}
	must(c.t, g.Wait())
}

// newAccounts returns the running devices of new accounts, by their number, and a function that stops them.
func (c *club) newAccounts(first, end int) (devices map[int]*rig.Device, stop func()) {
	devices = map[int]*rig.Device{}
	scratch := c.t.TempDir()
	stop = func() {
		for _, d := range devices {
			must(c.t, d.Stop())
		}
		must(c.t, os.RemoveAll(scratch))
	}
	c.t.Cleanup(stop)
	for i := first; i < end; i++ {
		cfg := config(c.t, c.cluster, "phone")
		cfg.Dir = filepath.Join(scratch, fmt.Sprint(i))
		if i == secondMaria {
			cfg.Dir = filepath.Join(*clubDir, "maria", "profiles", "default")
		}
		d, _, err := rig.Create(patient(c.t), cfg, clubName(i))
		must(c.t, err)
		devices[i] = d
	}
	return devices, stop
}

// admit has some members join. They go offline afterwards, or each would have to read every later join.
func (c *club) admit(link string, first, end int) {
	devices, stop := c.newAccounts(first, end)
	defer stop()
	c.together(first, end, func(ctx context.Context, i int) error {
		d := devices[i]
		c.Members[i] = d.Account().ID
		time.Sleep(time.Duration(i-first) / 4 * 250 * time.Millisecond) // so that a wave takes several commits
		if _, err := d.JoinGroup(ctx, link); err != nil {
			return err
		}
		_, err := d.Group(c.Group).Wait(ctx, func(g client.Group) bool { return g.Status == client.GroupJoined })
		return err
	})
	c.together(first, end, func(ctx context.Context, i int) error {
		return errors.Join(c.firstWords(ctx, devices[i], i), devices[i].Idle(ctx))
	})
	must(c.t, c.admin.SyncToHeads(patient(c.t)))
}

func (c *club) firstWords(ctx context.Context, d *rig.Device, member int) error {
	say := func(from *client.Client, to ident.Peer, text string) error {
		sent, err := from.Send(ctx, to, client.Outgoing{Text: text})
		if err == nil {
			_, err = from.Wait(ctx, sent.ID, client.StateStored)
		}
		return err
	}
	if !writes(member) {
		return nil
	}
	if err := say(d.Client, c.Group, "Hello everyone, I am "+clubName(member)); err != nil {
		return err
	}
	switch {
	case member == requester:
		return say(d.Client, c.Members[0], "Hello Alice, may I borrow the single on Sunday?")
	case isClubContact(member):
		return errors.Join(say(c.admin.Client, c.Members[member], "Welcome to the club!"),
			say(d.Client, c.Members[0], "Thank you, see you at the boathouse"))
	}
	return nil
}

// holdRequests leaves n requests to join. The admin's device grants a request by itself, unless its link has expired
// while the device was off.
func (c *club) holdRequests(n int) {
	t := c.t
	devices, stop := c.newAccounts(clubMembers, clubMembers+n)
	defer stop()
	link, err := c.admin.Group(c.Group).CreateLink(patient(t), time.Now().Add(10*time.Second), n, 0)
	must(t, err)
	c.admin.stop()
	c.together(clubMembers, clubMembers+n, func(ctx context.Context, i int) error {
		if _, err := devices[i].JoinGroup(ctx, link.Link); err != nil {
			return err
		}
		return devices[i].Idle(ctx)
	})
	time.Sleep(time.Until(link.Expires) + time.Second)
	c.admin = c.admin.reopen(t)
	g, err := c.admin.Group(c.Group).Wait(patient(t), func(g client.Group) bool {
		return len(g.Pending) == n && !slices.ContainsFunc(g.Pending, func(p client.GroupPending) bool { return !p.Held })
	})
	must(t, err)
	for _, p := range g.Pending {
		c.Waiting = append(c.Waiting, p.Account)
	}
}
