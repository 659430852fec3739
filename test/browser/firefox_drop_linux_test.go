package browser

import (
	"net/url"
	"testing"
	"time"

	"github.com/jezek/xgb"
	"github.com/jezek/xgb/xproto"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A dragSource plays a file manager in X11's protocol for dragging: https://freedesktop.org/wiki/Specifications/XDND/
// WebDriver cannot drag a file.
type dragSource struct {
	t         *testing.T
	conn      *xgb.Conn
	root, own xproto.Window
	target    xproto.Window
	uri       string
}

func newDragSource(t *testing.T, display string) *dragSource {
	conn, err := xgb.NewConnDisplay(display)
	must(t, err)
	t.Cleanup(conn.Close)
	s := &dragSource{t: t, conn: conn, root: xproto.Setup(conn).DefaultScreen(conn).Root}
	s.own, err = xproto.NewWindowId(conn)
	must(t, err)
	must(t, xproto.CreateWindowChecked(conn, 0, s.own, s.root, 0, 0, 1, 1, 0, xproto.WindowClassInputOnly, 0, 0,
		nil).Check())
	return s
}

func (s *dragSource) atom(name string) xproto.Atom {
	reply, err := xproto.InternAtom(s.conn, false, uint16(len(name)), name).Reply()
	must(s.t, err)
	return reply.Atom
}

func (s *dragSource) send(message string, data ...uint32) {
	words := make([]uint32, 5)
	words[0] = uint32(s.own)
	copy(words[1:], data)
	event := xproto.ClientMessageEvent{Format: 32, Window: s.target, Type: s.atom(message),
		Data: xproto.ClientMessageDataUnionData32New(words)}
	must(s.t, xproto.SendEventChecked(s.conn, false, s.target, 0, string(event.Bytes())).Check())
}

// await answers the target's requests for the file until it sends a message, and returns that message's flags.
func (s *dragSource) await(message string) (flags uint32) {
	s.t.Helper()
	if !poll(func() bool {
		switch event, _ := s.conn.PollForEvent(); e := event.(type) {
		case xproto.SelectionRequestEvent:
			xproto.ChangeProperty(s.conn, xproto.PropModeReplace, e.Requestor, e.Property, e.Target, 8,
				uint32(len(s.uri)), []byte(s.uri))
			done := xproto.SelectionNotifyEvent{Time: e.Time, Requestor: e.Requestor, Selection: e.Selection,
				Target: e.Target, Property: e.Property}
			xproto.SendEvent(s.conn, false, e.Requestor, 0, string(done.Bytes()))
		case xproto.ClientMessageEvent:
			flags = e.Data.Data32[1]
			return e.Type == s.atom(message)
		}
		return false
	}) {
		s.t.Fatalf("the window sent no %s", message)
	}
	return flags
}

// drop drags a file across the window at a point of the screen, and releases it.
func (s *dragSource) drop(path string, x, y int16) {
	s.t.Helper()
	const version = 5 << 24
	s.uri = (&url.URL{Scheme: "file", Path: path}).String() + "\r\n"
	under, err := xproto.TranslateCoordinates(s.conn, s.root, s.root, x, y).Reply()
	must(s.t, err)
	s.target = under.Child
	xproto.SetSelectionOwner(s.conn, s.own, s.atom("XdndSelection"), xproto.TimeCurrentTime)
	s.send("XdndEnter", version, uint32(s.atom("text/uri-list")))
	for i := range int16(10) {
		xproto.WarpPointer(s.conn, 0, s.root, 0, 0, 0, 0, x+i, y)
		s.send("XdndPosition", 0, uint32(x+i)<<16|uint32(y), xproto.TimeCurrentTime, uint32(s.atom("XdndActionCopy")))
		s.await("XdndStatus")
		time.Sleep(100 * time.Millisecond) // as a hand moves, so that the page can react
	}
	s.send("XdndDrop", 0, xproto.TimeCurrentTime)
	s.await("XdndFinished")
}

func TestFileIsDroppedInFirefox(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	alice, bob := friends(t)
	display := ":" + serveLine(t, "Xvfb", "-displayfd", "1", "-screen", "0", "1280x900x24", "-nolisten", "tcp")
	f, manager := alice.openInFirefox(t, display), newDragSource(t, display)
	f.click(".row")
	f.sees("hello")
	for _, name := range []string{"first.txt", "second.txt", "third.txt"} {
		manager.drop(write(t, name, []byte("dropped")), 700, 400)
		f.sees(name)
	}
	f.click(`[aria-label="Send"]`)
	bob.eventually("third.txt", "attachment", "list", alice.id)
}
