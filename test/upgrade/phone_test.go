package upgrade

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// This opens a phone's profile without a browser. TestWebAppOpensTheStorageOfReleases in test/browser has one.
func TestProfilesOfPhonesOpenWhole(t *testing.T) {
	testenv.Extended(t)
	for _, name := range PhoneFixtures() {
		t.Run(filepath.Base(name), func(t *testing.T) { inFixture(t, name, checkPhone) })
	}
}

// checkPhone requires everything that TestRecordPhoneFixture in test/browser has stored in the phone's profile.
func checkPhone(w *world) {
	w.extractProfile("phone")
	phone := w.open("phone")

	// No node runs yet, so all this comes from the phone.
	for _, text := range []string{"a picture", "a file", "in the group", "queued"} {
		w.getsOnce("phone", phone, text)
	}
	all, err := phone.Messages(w.ctx(), client.Filter{})
	w.must(err)
	var files []string
	for _, m := range all {
		w.hasRecordedFiles(phone, m)
		for _, a := range m.Attachments {
			files = append(files, a.Name)
		}
	}
	if want := []string{"view.png", "numbers.txt"}; !slices.Equal(files, want) {
		w.Errorf("got the files %q, want %q", files, want)
	}

	cfg := w.nodeConfig(1)
	cfg.Web.AppDir = ""
	cfg.Web.NoApp = true
	w.runNode(cfg)
	bob := w.open("default")
	w.run(bob)
	w.run(phone)
	w.getsOnce("phone", phone, "waiting")
	w.getsOnce("bob", bob, "queued")

	group := w.joined(phone, "Walkers")
	_, err = phone.Send(w.ctx(), group, client.Outgoing{Text: "upgraded in the group"})
	w.must(err)
	w.getsOnce("bob", bob, "upgraded in the group")
	_, err = bob.Send(w.ctx(), phone.Account().ID, client.Outgoing{Text: "upgraded"})
	w.must(err)
	w.getsOnce("phone", phone, "upgraded")
}

// extractProfile copies the web app's profile from the browser's private file system. Files there are named by number, and
// a table has their paths: see cmd/internal/app/web/app/volume.js.
func (w *world) extractProfile(profile string) {
	w.Helper()
	const inBrowser = "/starling/profiles/default"
	var table struct{ Names map[string]int }
	_, text, _ := strings.Cut(w.text("phone/opfs/names-0"), "\n") // the first line is a checksum
	w.must(json.Unmarshal([]byte(text), &table))
	for name, number := range table.Names {
		relative, inProfile := strings.CutPrefix(name, inBrowser+"/")
		if !inProfile || number == 0 { // 0 marks a directory
			continue
		}
		path := filepath.Join(w.config(profile).Dir, filepath.FromSlash(relative))
		w.must(os.MkdirAll(filepath.Dir(path), 0o700))
		w.must(os.Rename(w.path("phone", "opfs", strconv.Itoa(number)), path))
	}
}
