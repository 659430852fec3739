package chat

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"
	"github.com/mattn/go-shellwords"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// fileMenu is the file picker for a directory; "" is the working directory.
func (m *Model) fileMenu(dir string) *menu {
	if dir = cmp.Or(dir, m.dir); dir == "" {
		dir, _ = os.Getwd()
	}
	to := func(dir string) func() tea.Cmd {
		return func() tea.Cmd {
			next := m.fileMenu(dir)
			next.under, m.menu = m.menu.under, next // esc leaves the picker
			return next.refill()
		}
	}
	return &menu{title: "Send a file from " + dir, ask: asking("name: "),
		hint: "enter adds it to the message",
		fill: func(typed string) (out []row, err error) {
			entries, err := os.ReadDir(dir)
			if err != nil {
				return nil, err
			}
			if parent := filepath.Dir(dir); typed == "" && parent != dir {
				out = append(out, row{left: "..", right: "up", choose: to(parent)})
			}
			for _, e := range entries {
				name, path := e.Name(), filepath.Join(dir, e.Name())
				if !naming.Contains(name, typed) || strings.HasPrefix(name, ".") && !strings.HasPrefix(typed, ".") {
					continue
				}
				info, err := os.Stat(path) // follows symbolic links
				switch {
				case err != nil:
				case info.IsDir():
					out = append(out, row{left: name + "/", choose: to(path)})
				case info.Mode().IsRegular():
					add := func() tea.Cmd {
						m.attach(path)
						return nil
					}
					out = append(out, row{left: name, right: render.Size(info.Size()), choose: add})
				}
			}
			return out, nil
		}}
}

// attach adds a file to the message that is being written.
func (m *Model) attach(path string) {
	m.menu = nil
	if !slices.Contains(m.write.files, path) {
		m.write.files = append(m.write.files, path)
	}
	m.toComposer()
}

// filesMsg lists the files whose paths were pasted.
type filesMsg []string

// textMsg is pasted text that is not a list of files.
type textMsg tea.PasteMsg

// paste handles pasted text. Terminals paste the paths of dropped files, which attaches them.
func (m *Model) paste(msg tea.PasteMsg) tea.Cmd {
	readings := pastedPaths(msg.Content)
	if readings == nil {
		return m.pasteText(msg)
	}
	missing := func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || !info.Mode().IsRegular()
	}
	return func() tea.Msg {
		for _, paths := range readings {
			if !slices.ContainsFunc(paths, missing) {
				return filesMsg(paths)
			}
		}
		return textMsg(msg)
	}
}

// pasteText inserts text into the composer, or refuses all of it if the message would be too long.
func (m *Model) pasteText(msg tea.PasteMsg) tea.Cmd {
	// The composer turns each of \r and \n into a line break, and a tab into four spaces.
	if strings.Contains(msg.Content, "\t") {
		m.warn("tabs were pasted as spaces; to keep them, send a file with " + m.keys.first(everywhere, actFile))
	}
	msg.Content = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\t", "    ").Replace(msg.Content)
	text := m.write.Value() + msg.Content
	if lines := strings.Count(text, "\n") + 1; len(text) > client.MaxText || lines > maxLines {
		m.warn(fmt.Sprintf("not pasted: the message would have %d bytes in %s; the limits are %d and %d. "+
			"Send it as a file with %s", len(text), render.Count(lines, "line"), client.MaxText, maxLines,
			m.keys.first(everywhere, actFile)))
		return nil
	}
	return m.typed(msg)
}

// pastedPaths returns the ways to read text as absolute paths: one on each line, or quoted as for a shell.
func pastedPaths(text string) (readings [][]string) {
	if len(text) > client.MaxText {
		return nil
	}
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	var quoted []string
	if shell := shellwords.NewParser(); len(lines) > 0 {
		if all, err := shell.Parse(strings.Join(lines, " ")); err == nil && shell.Position < 0 {
			quoted = all
		}
	}
	for _, paths := range [][]string{lines, quoted} {
		for i, path := range paths {
			paths[i] = localPath(path)
		}
		if len(paths) > 0 && !slices.ContainsFunc(paths, func(p string) bool { return !filepath.IsAbs(p) }) {
			readings = append(readings, paths)
		}
	}
	return readings
}

// localPath resolves a file URL, a path in double quotes as Windows pastes it, or one that begins with ~/.
func localPath(s string) string {
	if s = strings.TrimSpace(s); len(s) > 1 && s[0] == '"' && s[len(s)-1] == '"' {
		s = s[1 : len(s)-1]
	}
	if rest, ok := strings.CutPrefix(s, "file://"); ok {
		host, _ := os.Hostname()
		s, _ = url.PathUnescape(strings.TrimPrefix(strings.TrimPrefix(rest, "localhost"), host))
	} else if rest, ok := strings.CutPrefix(s, "~/"); ok {
		home, _ := os.UserHomeDir()
		s = filepath.Join(home, rest)
	}
	return s
}

// askToSend asks whether to send files that keep their metadata. Declining restores the composer.
func (m *Model) askToSend(reason service.ConsentError, send task, failed func(error)) {
	m.note = ""
	blank := m.write.Value() == "" && m.write.files == nil
	failed(reason)
	restored := blank && m.write.files != nil // otherwise the composer holds another message
	var rows []row
	for _, line := range m.screen.text(string(reason), min(m.width, readable)-2) {
		rows = append(rows, row{left: line})
	}
	anyway := func() tea.Cmd {
		m.menu = nil
		if restored {
			m.write.drop()
			m.write.Reset()
		}
		return m.start("send", func(ctx context.Context) (outcome, error) {
			return send(service.WithConsent(ctx))
		}, failed)
	}
	rows = append(rows, row{}, row{left: "do not send", choose: m.back}, row{left: "send anyway", choose: anyway})
	m.menu = &menu{title: "This may reveal your location", wide: true, rows: rows, at: len(rows) - 2,
		fill: func(string) ([]row, error) { return rows, nil }}
}
