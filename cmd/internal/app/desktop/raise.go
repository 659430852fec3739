package desktop

import (
	"io"
	"math"
	"strings"

	"github.com/jezek/xgb"
	"github.com/jezek/xgb/xproto"
)

func init() { xgb.Logger.SetOutput(io.Discard) } // it reports a missing authority file, which many displays do not need

// RaiseWindow asks the window manager to activate the window whose title contains mark, and reports whether there is
// one. It finds only windows of X11, including those of XWayland.
func (a App) RaiseWindow(mark string) bool {
	display := a.Getenv("DISPLAY")
	if display == "" {
		return false
	}
	conn, err := xgb.NewConnDisplay(display)
	if err != nil {
		return false
	}
	defer conn.Close()
	x := xDisplay{conn}
	root := xproto.Setup(conn).DefaultScreen(conn).Root
	for list := x.property(root, "_NET_CLIENT_LIST"); len(list) >= 4; list = list[4:] {
		window := xproto.Window(xgb.Get32(list))
		if !strings.Contains(string(x.property(window, "_NET_WM_NAME")), mark) {
			continue
		}
		const onUserRequest = 2 // as from a task bar; see the specification Extended Window Manager Hints
		event := xproto.ClientMessageEvent{Format: 32, Window: window, Type: x.atom("_NET_ACTIVE_WINDOW"),
			Data: xproto.ClientMessageDataUnionData32New([]uint32{onUserRequest, xproto.TimeCurrentTime, 0, 0, 0})}
		return xproto.SendEventChecked(conn, false, root,
			xproto.EventMaskSubstructureRedirect|xproto.EventMaskSubstructureNotify, string(event.Bytes())).Check() == nil
	}
	return false
}

type xDisplay struct{ conn *xgb.Conn }

// atom returns the number of a name, or none.
func (x xDisplay) atom(name string) xproto.Atom {
	reply, err := xproto.InternAtom(x.conn, true, uint16(len(name)), name).Reply()
	if err != nil || reply == nil {
		return xproto.AtomNone
	}
	return reply.Atom
}

// property returns a window's property, or nil if either is missing.
func (x xDisplay) property(window xproto.Window, name string) []byte {
	reply, err := xproto.GetProperty(x.conn, false, window, x.atom(name), xproto.GetPropertyTypeAny, 0,
		math.MaxUint16).Reply()
	if err != nil || reply == nil {
		return nil
	}
	return reply.Value
}
