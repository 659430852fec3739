package chat

import (
	"slices"
	"strings"

	"charm.land/bubbles/v2/textinput"
	tea "charm.land/bubbletea/v2"
)

// row is a line of a menu.
type row struct {
	left, right string
	head        bool           // a heading
	paint       string         // how left is painted; "": as it is
	choose      func() tea.Cmd // handles Enter; nil: not selectable
	keys        map[string]func() tea.Cmd
}

// acts reports whether the row has an action.
func (r row) acts() bool { return r.choose != nil || r.keys != nil }

// menu is a list that replaces the thread: a search, a choice, a prompt or a page of text.
type menu struct {
	title string
	hint  string                            // below the rows
	fill  func(typed string) ([]row, error) // runs outside the model, and again after changes
	ask   *textinput.Model                  // the input field; nil: none

	wide  bool  // it takes the place of the list, too
	under *menu // the menu to return to
	rows  []row
	at    int // the chosen row
	top   int // the first on the screen
	again bool
	busy  bool
	enter bool // Enter was pressed while the rows were loading
}

// rowsMsg delivers a menu's rows.
type rowsMsg struct {
	menu  *menu
	typed string
	rows  []row
	err   error
}

// asking returns an input field for a menu.
func asking(prompt string) *textinput.Model {
	in := textinput.New()
	in.Prompt, in.CharLimit = prompt, 1000
	in.SetVirtualCursor(false)
	in.SetStyles(textinput.Styles{})
	in.Focus()
	return &in
}

func (u *menu) typed() string {
	if u.ask == nil {
		return ""
	}
	return strings.TrimSpace(u.ask.Value())
}

// refill reloads the rows. Concurrent requests are merged.
func (u *menu) refill() tea.Cmd {
	if u.busy {
		u.again = true
		return nil
	}
	u.busy, u.again = true, false
	typed, fill := u.typed(), u.fill
	return func() tea.Msg {
		rows, err := fill(typed)
		return rowsMsg{u, typed, rows, err}
	}
}

// setRows shows new rows; the chosen one stays where it was if there is one.
func (u *menu) setRows(msg rowsMsg) tea.Cmd {
	u.busy, u.rows = false, msg.rows
	u.move(0)
	if u.again {
		return u.refill()
	}
	if u.enter {
		u.enter = false
		return u.choose()
	}
	return nil
}

// choose runs the selected row's action.
func (u *menu) choose() tea.Cmd {
	if u.busy {
		u.enter = true
		return nil
	}
	if u.at < len(u.rows) && u.rows[u.at].choose != nil {
		return u.rows[u.at].choose()
	}
	return nil
}

// move moves the selection, skipping rows without an action.
func (u *menu) move(by int) {
	if len(u.rows) == 0 {
		u.at = 0
		return
	}
	step := 1
	if by < 0 {
		step = -1
	}
	at := min(max(u.at+by, 0), len(u.rows)-1)
	for _, step := range []int{step, -step} {
		for i := at; i >= 0 && i < len(u.rows); i += step {
			if u.rows[i].acts() {
				u.at = i
				return
			}
		}
	}
	u.at = at
}

// key handles a key in a menu.
func (u *menu) key(k Keys, msg tea.KeyPressMsg, height int) tea.Cmd {
	page := max(height-4, 1)
	typing := u.ask != nil && msg.Text != ""
	if !typing && u.at < len(u.rows) {
		if do := u.rows[u.at].keys[msg.String()]; do != nil {
			return do()
		}
	}
	does := k.in(inLists, msg)
	if typing {
		does = ""
	}
	switch does {
	case actUp:
		u.move(-1)
	case actDown:
		u.move(1)
	case actPageUp:
		u.move(-page)
	case actPageDown:
		u.move(page)
	case actTop:
		u.move(-len(u.rows))
	case actBottom:
		u.move(len(u.rows))
	case actOpen:
		return u.choose()
	default:
		return u.input(msg)
	}
	return nil
}

// input passes typed or pasted text to the input field.
func (u *menu) input(msg tea.Msg) tea.Cmd {
	if u.ask == nil {
		return nil
	}
	before := u.typed()
	var cmd tea.Cmd
	*u.ask, cmd = u.ask.Update(msg)
	if u.typed() == before {
		return cmd
	}
	u.at = 0
	return tea.Batch(cmd, u.refill())
}

// view returns height lines, and where the cursor is.
func (u *menu) view(s screen, theme Theme, width, height int) (lines []string, cursor *tea.Cursor) {
	lines = append(lines, theme.paint(paintName, s.fit(s.line(u.title), width)))
	if u.ask != nil {
		u.ask.SetWidth(max(width-s.width(u.ask.Prompt)-1, 1))
		cursor = u.ask.Cursor()
		if cursor != nil {
			cursor.Y = len(lines)
		}
		lines = append(lines, s.fit(u.ask.View(), width))
	}
	lines = append(lines, theme.paint(paintDim, strings.Repeat("─", width)))
	room := height - len(lines)
	if u.hint != "" {
		room--
	}
	room = max(room, 1)
	if !slices.ContainsFunc(u.rows, row.acts) { // a page of text scrolls instead
		u.at = max(min(u.at, len(u.rows)-room), 0)
		u.top = u.at
	}
	u.top = max(min(u.top, u.at, len(u.rows)-room), u.at-room+1, 0)
	for i := u.top; i < min(u.top+room, len(u.rows)); i++ {
		r := &u.rows[i]
		left, paint := s.line(r.left), r.paint
		if r.head {
			paint = paintName
		}
		line := s.ends(" "+left, s.line(r.right), width-1)
		switch {
		case i == u.at && r.acts():
			line = theme.paint(paintChosen, "▸"+strings.TrimPrefix(line, " ")+" ")
		case paint != "":
			line = theme.paint(paint, line) + " "
		}
		lines = append(lines, line)
	}
	if len(u.rows) == 0 && !u.busy {
		lines = append(lines, theme.paint(paintDim, s.fit(" nothing found", width)))
	}
	for len(lines) < height-1 {
		lines = append(lines, "")
	}
	if u.hint != "" {
		lines = append(lines, theme.paint(paintDim, s.fit(" "+u.hint, width)))
	}
	return lines[:min(len(lines), height)], cursor
}
