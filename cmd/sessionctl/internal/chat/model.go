package chat

import (
	"context"
	"image"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/ident"
)

// Options configure a Model. Zero fields select the defaults.
type Options struct {
	Conversation string           // ID of the conversation to open
	Now          func() time.Time // in the user's time zone; nil: time.Now
	ASCII        bool             // the terminal can show only ASCII
	Dir          string           // where the file menu starts; "": the working directory
	Note         string           // shown at the start
	Keys         Keys
	Theme        Theme
	// Alert returns the text to show for an event, or "". It can block.
	Alert func(client.Event) string
	// Execute runs a sessionctl command on the profile. If it is nil, a slash does not start a command.
	Execute func(ctx context.Context, args []string) (output string, exit int)
	// Picture decodes a preview, or returns nil. If it is nil, no previews are shown.
	Picture func(preview []byte) image.Image
	// Failures gets the failures to draw or announce a message. It can be nil.
	Failures *contain.Log
}

// pane is the part of the screen that has the focus.
type pane int

const (
	inList pane = iota
	writing
	choosing // among the messages of the thread
)

// Model is the state of the chat.
type Model struct {
	ctx      context.Context // of all calls to the service
	svc      Service
	keys     Keys
	theme    Theme
	screen   screen
	alert    func(client.Event) string
	execute  func(ctx context.Context, args []string) (output string, exit int)
	picture  func(preview []byte) image.Image
	pictures map[string]image.Image // decoded previews, by attachment ID
	cells    tea.ImageSupportMsg    // the terminal's cell size
	failures *contain.Log
	now      func() time.Time
	after    func(time.Duration, tea.Msg) tea.Cmd

	width, height int
	focus         pane
	first         string // the conversation to begin with
	dir           string // where files are looked for first
	list          list
	thread        thread
	about         client.Conversation // the open conversation
	write         composer
	drafts        map[string]string // by conversation, as they were last left
	mentions      mentions          // in the open one
	menu          *menu             // in place of the thread; nil: none
	ahead         []tea.KeyPressMsg // typed while a menu's Enter is pending

	hangup    context.CancelFunc // ends the calls that were started here; nil: none was
	tasks     int                // that are running
	working   string             // title of the newest of them
	note      string             // shown above the status line
	noteFades bool               // the next key removes the note
	warnings  []string           // of operations that have not ended yet
	online    bool
	offline   string    // why, once that is known
	crowded   bool      // the cause is a busy cluster
	outage    bool      // the account's mailbox is unavailable, online or not
	away      bool      // the terminal does not have the focus
	inputAt   time.Time // of the last input, or of the start
	typists   map[ident.AccountID]time.Time
	jobs      []job // the first one is running
	quitting  bool
	signalled bool // quitting cannot be cancelled
}

// New returns the chat for a service, which it calls with ctx.
func New(ctx context.Context, svc Service, o Options) *Model {
	m := &Model{ctx: ctx, svc: svc, first: o.Conversation, dir: o.Dir, note: o.Note,
		keys: o.Keys, theme: o.Theme, failures: o.Failures,
		now: o.Now, alert: o.Alert, execute: o.Execute, picture: o.Picture, screen: screen{ascii: o.ASCII},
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
	m.inputAt = m.now().Round(0)
	m.after = func(d time.Duration, msg tea.Msg) tea.Cmd {
		return tea.Tick(d, func(time.Time) tea.Msg { return msg })
	}
	m.write = newComposer(m.keys)
	return m
}

// Init loads the first screen.
func (m *Model) Init() tea.Cmd {
	if m.first == "" {
		return m.list.load(m)
	}
	return tea.Batch(m.loadRow(m.first, true), m.list.load(m))
}

// A job is a task that changes the account. Jobs run one at a time, so messages keep their order.
type job struct {
	what   string
	run    task
	failed func(error) // can be nil
}

// doneMsg is the end of the first job.
type doneMsg struct{ err error }

func (m *Model) do(what string, run task) tea.Cmd { return m.enqueue(job{what: what, run: run}) }

func (m *Model) enqueue(j job) tea.Cmd {
	if m.jobs = append(m.jobs, j); len(m.jobs) > 1 {
		return nil
	}
	return m.nextJob()
}

func (m *Model) nextJob() tea.Cmd {
	run := m.jobs[0].run
	return func() tea.Msg {
		_, err := run(m.ctx)
		return doneMsg{err}
	}
}

func (m *Model) done(msg doneMsg) tea.Cmd {
	if j := m.jobs[0]; msg.err == nil {
		m.inform("")
	} else {
		m.fail(j.what, msg.err)
		if j.failed != nil {
			j.failed(msg.err)
		}
	}
	if m.jobs = m.jobs[1:]; len(m.jobs) > 0 {
		return m.nextJob()
	}
	return m.quitIfIdle()
}

// Update implements tea.Model.
func (m *Model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	if !m.isInput(msg) {
		return m.update(msg)
	}
	read := m.noteInput() // first, because the input may change what is on the screen
	_, cmd := m.update(msg)
	return m, tea.Batch(read, cmd)
}

func (m *Model) update(msg tea.Msg) (tea.Model, tea.Cmd) {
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
		return m, m.pasteText(tea.PasteMsg(msg))
	case filesMsg:
		for _, path := range msg {
			m.attach(path)
		}
	case membersMsg:
		if msg.id == m.thread.id {
			m.mentions.members = msg.members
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
			msg.menu.enter = false // the menu was closed
		} else if msg.err != nil {
			m.warn(msg.err.Error())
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
	case taskMsg:
		return m, m.taskDone(msg)
	case warningMsg:
		m.warnings = append(m.warnings, string(msg))
	case endMsg:
		m.signalled = true
		return m, m.quit()
	case noteMsg:
		m.warn(string(msg))
	}
	return m, nil
}

// noteMsg is a warning to show.
type noteMsg string

// quit exits once all jobs and tasks have ended. A second call exits at once.
func (m *Model) quit() tea.Cmd {
	if m.quitting {
		return tea.Quit
	}
	m.quitting = true
	if m.hangup != nil {
		m.hangup()
	}
	save := m.saveDraft()
	return tea.Batch(save, m.quitIfIdle())
}

func (m *Model) quitIfIdle() tea.Cmd {
	if m.quitting && len(m.jobs) == 0 && (m.tasks == 0 || m.signalled) {
		return tea.Quit
	}
	return nil
}
