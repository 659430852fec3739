package chat

import (
	"image"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// Options say how the messenger behaves. Zero fields have the defaults.
type Options struct {
	Conversation string           // ID of the one to begin with
	Now          func() time.Time // nil: time.Now
	ASCII        bool             // the terminal draws nothing else
	Dir          string           // where files are looked for first; "": in the process's directory
	Note         string           // what the user must be told first
	Keys         Keys
	Theme        Theme
	// Alert says in a person's words what must be told of an event; "": nothing. It may take its time.
	Alert func(client.Event) string
	// Execute plays a command of sessionctl on the account, and returns what it prints. nil: nothing is a
	// command.
	Execute func(args ...string) (printed string)
	// Picture reads the preview of a picture, nil if it is none; nil: none is shown.
	Picture func(preview []byte) image.Image
	// Settings lists those of the account and of this device; nil: there are none.
	Settings func() ([]sessionapi.Setting, error)
}

// pane is where keys go.
type pane int

const (
	inList pane = iota
	writing
	choosing // among the messages of the thread
)

// Model is what the messenger shows.
type Model struct {
	acct     Account
	keys     Keys
	theme    Theme
	screen   screen
	alert    func(client.Event) string
	execute  func(args ...string) string
	settings func() ([]sessionapi.Setting, error)
	picture  func(preview []byte) image.Image
	pictures map[string]image.Image // that were read, by file
	cells    tea.ImageSupportMsg    // how large the terminal's are
	now      func() time.Time
	after    func(time.Duration, tea.Msg) tea.Cmd

	width, height int
	focus         pane
	first         string // the conversation to begin with
	dir           string // where files are looked for first
	list          list
	thread        thread
	about         client.Conversation // what the list says of the open one
	write         composer
	drafts        map[string]string // of other conversations, as they were left here
	members       []string          // who can be mentioned in the open one
	menu          *menu             // in place of the thread; nil: none
	ahead         []tea.KeyPressMsg // typed behind an Enter that the menu still has to do

	working  string // the command that is under way
	note     string // what the user must be told; stays until it is taken away
	online   bool
	offline  string // why, once that is known
	away     bool   // the terminal has not the user's attention
	typists  map[ident.AccountID]time.Time
	jobs     []job // what is to be done, in its order
	quitting bool
}

// New returns the messenger of an account. Errors come later, on the screen.
func New(acct Account, o Options) *Model {
	m := &Model{acct: acct, first: o.Conversation, dir: o.Dir, note: o.Note, keys: o.Keys, theme: o.Theme, now: o.Now, alert: o.Alert,
		execute: o.Execute, settings: o.Settings, picture: o.Picture, screen: screen{ascii: o.ASCII},
		pictures: map[string]image.Image{}, typists: map[ident.AccountID]time.Time{}, drafts: map[string]string{}}
	if m.keys == nil {
		m.keys = DefaultKeys()
	}
	if m.theme == nil {
		m.theme = DefaultTheme()
	}
	if m.now == nil {
		m.now = time.Now
	}
	m.after = func(d time.Duration, msg tea.Msg) tea.Cmd {
		return tea.Tick(d, func(time.Time) tea.Msg { return msg })
	}
	m.write = newComposer(m.keys)
	return m
}

// Init reads what is shown first.
func (m *Model) Init() tea.Cmd {
	if m.first == "" {
		return m.list.load(m.acct)
	}
	return tea.Batch(loadRow(m.acct, m.first, true), m.list.load(m.acct))
}

// job is something that changes the account. Jobs are done one after the other: what was sent first is first.
type job struct {
	what   string
	run    func() error
	failed func()
}

// doneMsg is the end of the first job.
type doneMsg struct{ err error }

func (m *Model) do(what string, run func() error) tea.Cmd { return m.doOr(what, run, func() {}) }

func (m *Model) doOr(what string, run func() error, failed func()) tea.Cmd {
	m.jobs = append(m.jobs, job{what, run, failed})
	if len(m.jobs) > 1 {
		return nil
	}
	return func() tea.Msg { return doneMsg{run()} }
}

func (m *Model) done(msg doneMsg) tea.Cmd {
	if j := m.jobs[0]; msg.err != nil {
		m.note = j.what + ": " + msg.err.Error()
		j.failed()
	}
	m.jobs = m.jobs[1:]
	switch {
	case len(m.jobs) > 0:
		run := m.jobs[0].run
		return func() tea.Msg { return doneMsg{run()} }
	case m.quitting:
		return tea.Quit
	}
	return nil
}

// Update takes in what happened.
func (m *Model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case tea.ModeReportMsg:
		if msg.Mode == ansi.ModeUnicodeCore && msg.Value != ansi.ModeNotRecognized &&
			msg.Value != ansi.ModePermanentlyReset {
			m.screen.method = ansi.GraphemeWidth
		}
	case tea.ImageSupportMsg:
		m.cells = msg
	case tea.FocusMsg:
		m.away = false
		return m, m.markRead()
	case tea.BlurMsg:
		m.away = true
	case tea.KeyPressMsg:
		return m, m.press(msg)
	case tea.PasteMsg:
		if m.menu != nil {
			return m, m.menu.input(msg)
		}
		if m.thread.id != "" {
			m.focus = writing
			m.write.Focus()
			return m, m.paste(msg)
		}
	case textMsg:
		return m, m.typed(tea.PasteMsg(msg))
	case fileMsg:
		m.attach(string(msg))
	case membersMsg:
		if msg.id == m.thread.id {
			m.members = msg.names
		}
	case tea.MouseWheelMsg:
		return m, m.wheel(msg)
	case tea.MouseClickMsg:
		return m, m.click(msg)
	case client.Event:
		return m, m.event(msg)
	case listMsg:
		return m, m.applyList(msg)
	case rowMsg:
		return m, m.applyRow(msg)
	case windowMsg:
		return m, m.applyWindow(msg)
	case rowsMsg:
		if msg.menu != m.menu {
			msg.menu.enter = false // whoever pressed it has left
		} else if msg.err != nil {
			m.note = msg.err.Error()
		}
		cmds := []tea.Cmd{msg.menu.setRows(msg)}
		ahead := m.ahead
		m.ahead = nil
		for _, key := range ahead {
			cmds = append(cmds, m.press(key))
		}
		return m, tea.Batch(cmds...)
	case doneMsg:
		return m, m.done(msg)
	case draftMsg:
		if int(msg) == m.write.changes {
			return m, m.saveDraft()
		}
	case ringMsg:
		return m, tea.Raw(string(msg))
	case commandMsg:
		return m, m.commandDone(msg)
	case endMsg:
		return m, m.quit()
	case noteMsg:
		m.note = string(msg)
	}
	return m, nil
}

// noteMsg is something that the user must be told.
type noteMsg string

// quit ends the messenger once everything that was asked for is done.
func (m *Model) quit() tea.Cmd {
	if m.quitting { // again: whatever hangs stays in the store
		return tea.Quit
	}
	cmd := m.saveDraft()
	m.quitting = true
	if len(m.jobs) == 0 {
		return tea.Quit
	}
	return cmd
}
