package chat

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

var update = flag.Bool("update", false, "write the frames into testdata")

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.Local)

// The people of these tests, and a group.
var (
	alice, bob, carol = ident.AccountID{5, 1}, ident.AccountID{5, 2}, ident.AccountID{5, 3}
	team              = ident.GroupID{3, 9}
	names             = map[ident.AccountID]string{alice: "Alice", bob: "Bob", carol: "Carol"}
)

// fake is an account in memory, Alice's. What is done to it is told as events, as a client does.
type fake struct {
	Service       // nil: an operation that no test expects panics
	conversations []client.Conversation
	messages      map[string][]client.Message
	refuse        error // of everything that changes something
	failSent      error // returned by Send along with a queued message
	done          []string
	events        []client.Event
	read          int // messages that were handed out
}

func newFake() *fake { return &fake{messages: map[string][]client.Message{}} }

// say adds a message and returns it for more to be said of it.
func (f *fake) say(peer ident.Peer, from ident.AccountID, text string, ago time.Duration) *client.Message {
	id := peer.String()
	n := len(f.messages[id]) + 1
	m := client.Message{Seq: int64(n), Conversation: id,
		ID:   ident.MessageID{byte(n), byte(n >> 8), byte(n >> 16), peer.Key()[1]},
		From: from, FromName: names[from], Mine: from == alice, Text: text,
		SentAt: noon.Add(-ago), State: client.StateReceived}
	if m.Mine {
		m.State = client.StateStored
	}
	f.messages[id] = append(f.messages[id], m)
	v := f.conversation(peer)
	v.LastText, v.LastAt = text, m.SentAt
	return &f.messages[id][n-1]
}

func (f *fake) conversation(peer ident.Peer) *client.Conversation {
	i := slices.IndexFunc(f.conversations, func(v client.Conversation) bool { return v.ID == peer.String() })
	if i < 0 {
		i = len(f.conversations)
		v := client.Conversation{ID: peer.String(), Type: "group", Name: "team"}
		if id, ok := peer.(ident.AccountID); ok {
			v.Type, v.Name = "direct", names[id]
		}
		f.conversations = append(f.conversations, v)
	}
	return &f.conversations[i]
}

func (f *fake) Account(context.Context, sessionapi.NoParams) (client.Account, error) {
	return client.Account{ID: alice, Name: "Alice"}, nil
}

func (f *fake) ListConversations(context.Context, sessionapi.ConvListRequest) ([]client.Conversation, error) {
	return slices.Clone(f.conversations), nil
}

func (f *fake) ShowConversation(_ context.Context, r sessionapi.PeerRequest) (client.Conversation, error) {
	peer, _ := ident.ParsePeer(r.Peer)
	return *f.conversation(peer), nil
}

func (f *fake) Messages(_ context.Context, q client.Filter) (out []client.Message, _ error) {
	all := f.messages[q.Conversation]
	defer func() { f.read += len(out) }()
	switch {
	case q.ID != nil:
		for _, m := range all {
			if m.ID == *q.ID {
				out = append(out, m)
			}
		}
		return out, nil
	case q.Around > 0:
		at := slices.IndexFunc(all, func(m client.Message) bool { return m.Seq == q.Around }) + 1
		return slices.Clone(all[max(at-(q.Limit+2)/2, 0):min(at+q.Limit/2, len(all))]), nil
	}
	return slices.Clone(all[max(len(all)-q.Limit, 0):]), nil
}

func (f *fake) Quoted(_ context.Context, reply client.Message) (client.Message, error) {
	for _, conversation := range []string{reply.Conversation, team.String()} {
		for _, m := range f.messages[conversation] {
			if m.ID == *reply.ReplyTo {
				return m, nil
			}
		}
	}
	return client.Message{}, client.ErrNotFound
}

func (f *fake) Search(_ context.Context, q sessionapi.SearchRequest) (out []client.Message, _ error) {
	for _, v := range f.conversations {
		for _, m := range f.messages[v.ID] {
			if strings.Contains(m.Text, q.Words[0]) && (q.In == "" || q.In == v.ID) {
				out = slices.Insert(out, 0, m)
			}
		}
	}
	return out, nil
}

func (f *fake) Peers(context.Context) ([]client.NamedPeer, error) {
	return []client.NamedPeer{{ID: bob, Called: naming.Called{Name: "Bob"}},
		{ID: carol, Called: naming.Called{Name: "Carol"}}}, nil
}

func (f *fake) ListRequests(context.Context, sessionapi.NoParams) ([]client.Request, error) {
	return []client.Request{{Contact: client.Contact{ID: carol, Name: "Carol"},
		Last: client.Message{Text: "we met at the lake", SentAt: noon}}}, nil
}

func (f *fake) ListContacts(context.Context, sessionapi.NoParams) ([]client.Contact, error) {
	return []client.Contact{{ID: bob, Name: "Bob", Verified: true},
		{ID: carol, Name: "Carol", Blocked: true}}, nil
}

func (f *fake) ListDevices(context.Context, sessionapi.NoParams) (client.Devices, error) {
	return client.Devices{Devices: []client.Device{{ID: ident.DeviceID{1}, Label: "laptop", This: true},
		{ID: ident.DeviceID{2}, Label: "phone", Status: "active", LastSeen: noon}},
		Pending: []client.PendingLink{{Label: "tablet", AskedAt: noon}}}, nil
}

func (f *fake) ShowGroup(context.Context, sessionapi.GroupRequest) (view.Group, error) {
	return view.Group{Group: client.Group{ID: team, Name: "team", Role: client.RoleAdmin,
		Status: client.GroupJoined,
		Members: []client.GroupMember{
			{Account: alice, Name: "Alice", Role: client.RoleAdmin, Status: "member"},
			{Account: bob, Name: "Bob", Role: client.RoleMember, Status: "member"}}}}, nil
}

// tester is a person in front of the messenger.
type tester struct {
	*Model
	t    *testing.T
	acct *fake
	left bool // the messenger has ended
}

func newTester(t *testing.T, acct *fake, o Options, width, height int) *tester {
	t.Helper()
	o.Now = func() time.Time { return noon }
	d := &tester{Model: New(t.Context(), acct, o), t: t, acct: acct}
	d.after = func(time.Duration, tea.Msg) tea.Cmd { return nil }
	d.tell(tea.WindowSizeMsg{Width: width, Height: height}, client.Event{Kind: client.EventOnline})
	d.run(d.Init())
	return d
}

// run does what the program does with a command, at once.
func (d *tester) run(cmd tea.Cmd) {
	if cmd == nil {
		return
	}
	switch msg := cmd().(type) {
	case nil:
	case tea.BatchMsg:
		for _, c := range msg {
			d.run(c)
		}
	case tea.QuitMsg:
		d.left = true
	default:
		d.tell(msg)
	}
}

func (d *tester) tell(msgs ...tea.Msg) {
	for _, msg := range msgs {
		_, cmd := d.Update(msg)
		d.View() // a frame is drawn after each
		d.run(cmd)
		for len(d.acct.events) > 0 {
			e := d.acct.events[0]
			d.acct.events = d.acct.events[1:]
			d.tell(e)
		}
	}
}

var namedKeys = map[string]tea.Key{"enter": {Code: tea.KeyEnter}, "esc": {Code: tea.KeyEscape},
	"up": {Code: tea.KeyUp}, "down": {Code: tea.KeyDown}, "tab": {Code: tea.KeyTab},
	"f1": {Code: tea.KeyF1}, "f2": {Code: tea.KeyF2}, "f3": {Code: tea.KeyF3},
	"pgup": {Code: tea.KeyPgUp}, "pgdown": {Code: tea.KeyPgDown},
	"end": {Code: tea.KeyEnd}, "home": {Code: tea.KeyHome}}

var modifiers = map[string]tea.KeyMod{"ctrl": tea.ModCtrl, "alt": tea.ModAlt, "shift": tea.ModShift}

// press presses keys by their names; what is none is typed.
func (d *tester) press(keys ...string) {
	d.t.Helper()
	for _, name := range keys {
		key, ok := namedKeys[name]
		mod, letter, held := strings.Cut(name, "+")
		switch {
		case ok:
			d.tell(tea.KeyPressMsg(key))
		case held && mod != "" && letter != "":
			key, special := namedKeys[letter]
			if !special {
				key.Code = []rune(letter)[0]
			}
			key.Mod = modifiers[mod]
			d.tell(tea.KeyPressMsg(key))
		default:
			for _, r := range name {
				d.tell(tea.KeyPressMsg(tea.Key{Code: r, Text: string(r)}))
			}
		}
	}
}

// frame is what the terminal shows, without colours.
func (d *tester) frame() string {
	lines := strings.Split(ansi.Strip(d.View().Content), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(lines, "\n") + "\n"
}

// shows compares the frame with the golden one, and each of its lines with the terminal's width.
func (d *tester) shows(golden string) {
	d.t.Helper()
	got := d.frame()
	if lines := strings.Split(strings.TrimSuffix(got, "\n"), "\n"); len(lines) != d.height {
		d.t.Errorf("%s: %d lines, want %d", golden, len(lines), d.height)
	}
	for line := range strings.SplitSeq(got, "\n") {
		if n := d.screen.width(line); n > d.width {
			d.t.Errorf("%s: a line of %d cells, want at most %d: %s", golden, n, d.width, line)
		}
	}
	path := filepath.Join("testdata", golden+".txt")
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			d.t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		d.t.Fatal(err)
	}
	if got != string(want) {
		d.t.Errorf("%s: got\n%s\nwant\n%s", golden, got, want)
	}
}
