package browser

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/godbus/dbus/v5"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A busSecret is a secret of the Secret Service API.
type busSecret struct {
	Session           dbus.ObjectPath
	Parameters, Value []byte
	Type              string
}

// serveKeyring puts a Secret Service on the desk's bus, and returns its items by name.
func (d *desk) serveKeyring() *sync.Map {
	const root, api = "/org/freedesktop/secrets", "org.freedesktop.Secret."
	type paths = []dbus.ObjectPath
	items := new(sync.Map)
	must(d.t, d.bus.ExportMethodTable(map[string]any{
		"OpenSession": func(string, dbus.Variant) (dbus.Variant, dbus.ObjectPath, *dbus.Error) {
			return dbus.MakeVariant(""), "/session", nil
		},
		"Unlock": func(all paths) (paths, dbus.ObjectPath, *dbus.Error) { return all, "/", nil },
	}, root, api+"Service"))
	must(d.t, d.bus.ExportMethodTable(map[string]any{
		"SearchItems": func(attributes map[string]string) (paths, *dbus.Error) {
			if item, ok := items.Load(attributes["username"]); ok {
				return paths{item.(dbus.ObjectPath)}, nil
			}
			return nil, nil
		},
		"CreateItem": func(properties map[string]dbus.Variant, s busSecret, _ bool) (item, prompt dbus.ObjectPath, _ *dbus.Error) {
			name := properties[api+"Item.Attributes"].Value().(map[string]string)["username"]
			item = dbus.ObjectPath(fmt.Sprintf("/item/%x", name))
			items.Store(name, item)
			get := func(dbus.ObjectPath) (busSecret, *dbus.Error) { return s, nil }
			if err := d.bus.ExportMethodTable(map[string]any{"GetSecret": get}, item, api+"Item"); err != nil {
				return "/", "/", dbus.MakeFailedError(err)
			}
			return item, "/", nil
		},
	}, root+"/aliases/default", api+"Collection"))
	_, err := d.bus.RequestName("org.freedesktop.secrets", 0)
	must(d.t, err)
	return items
}

func (d *desk) awaitKeyring() {
	d.t.Helper()
	if !poll(func() bool {
		return client.LockOf(filepath.Join(d.dir, ".local/share/sessionctl/profiles/default")) != nil
	}) {
		d.t.Fatal("a copy of the disk still opens the profile")
	}
}

func TestDesktopAppKeepsItsPasswordInTheKeyring(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	setUp(t)
	d := newDesk(t)
	items := d.serveKeyring()
	d.run(shared.sessionctl, "desktop", "open", shared.cluster.ClusterFile().Link().String())
	p, closeWindow := d.window()
	p.fill("Your name", "Alice")
	p.press("Create account")
	p.sees("Save your recovery phrase")
	words := eval[[]string](p, `[...document.querySelectorAll('#start li')].map((li) => li.textContent)`)
	p.press("I have written them down")
	p.sees("Word number")
	for _, asked := range regexp.MustCompile(`Word number (\d+)`).FindAllStringSubmatch(p.text(), -1) {
		n, _ := strconv.Atoi(asked[1])
		p.fill(asked[0], words[n-1])
	}
	p.press("Continue")
	d.awaitKeyring()
	d.run(shared.sessionctl, "send", "me", "a note")
	d.run(shared.sessionctl, "desktop", "quit")
	closeWindow()

	items.Clear()
	d.run(shared.sessionctl, "desktop")
	p, _ = d.window()
	p.press("Try the keyring again")
	p.sees("The system keyring does not give the password")
	p.screen("keyring-reset")
	p.fill("Recovery phrase", strings.Join(words, " "))
	p.press("Unlock")
	p.sees("a note")
}

func TestDesktopAppOffersTheKeyringToAProfileOfCommands(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	setUp(t)
	d := newDesk(t)
	d.serveKeyring()
	alice := &user{t: t, home: filepath.Join(d.dir, ".local/share/sessionctl")}
	made := alice.json("--cluster", shared.cluster.ClusterFile().Link().String(), "init", "--name", "Alice")
	d.run(shared.sessionctl, "desktop")
	p, _ := d.window()
	p.sees("A copy of this computer’s disk")
	p.screen("keyring-offer")
	p.press("Use the system keyring")
	p.sees("cron or SSH")
	p.screen("keyring-dialog")
	p.fill("Recovery phrase", made["recovery_phrase"].(string))
	p.press("Continue")
	d.awaitKeyring()
	p.seesNo("A copy of this computer’s disk")
}
