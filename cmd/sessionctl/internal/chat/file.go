package chat

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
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
				if !matches(name, typed) || strings.HasPrefix(name, ".") && !strings.HasPrefix(typed, ".") {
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

// fileMsg is a pasted text that is the path of a file.
type fileMsg string

// paste handles pasted text. The path of a file, which terminals paste for a dropped file, attaches it.
func (m *Model) paste(msg tea.PasteMsg) tea.Cmd {
	path, ok := pastedPath(msg.Content)
	if !ok {
		return m.typed(msg)
	}
	return func() tea.Msg {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return fileMsg(path)
		}
		return textMsg(msg)
	}
}

// textMsg is pasted text that is not a file's path.
type textMsg tea.PasteMsg

// pastedPath parses a path as terminals paste it: quoted, escaped with backslashes, or as a file URL.
func pastedPath(text string) (path string, ok bool) {
	text = strings.TrimSpace(text)
	if strings.Contains(text, "\n") {
		return "", false
	}
	if n := len(text); n > 1 && text[0] == text[n-1] && (text[0] == '\'' || text[0] == '"') {
		text = text[1 : n-1]
	} else if rest, found := strings.CutPrefix(text, "file://"); found {
		text, _ = url.PathUnescape(rest)
	} else {
		text = strings.ReplaceAll(text, `\ `, " ")
	}
	if rest, found := strings.CutPrefix(text, "~/"); found {
		home, _ := os.UserHomeDir()
		text = filepath.Join(home, rest)
	}
	return text, filepath.IsAbs(text)
}
