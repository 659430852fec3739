package browser

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/starling-swarm/starling/internal/node/webapp"
)

// A release is a copy of the app that a test can change.
type release struct {
	t   testing.TB
	dir string
}

func copyApp(t testing.TB) release {
	r := release{t, filepath.Join(t.TempDir(), "web")}
	must(t, os.CopyFS(r.dir, os.DirFS(appDir(t))))
	must(t, os.CopyFS(filepath.Join(r.dir, "testdata"), os.DirFS("../../cmd/internal/app/web/testdata")))
	compressed, _ := filepath.Glob(filepath.Join(r.dir, "*.br"))
	inApp, _ := filepath.Glob(filepath.Join(r.dir, "*", "*.br"))
	for _, path := range append(compressed, inApp...) {
		must(t, os.Remove(path))
	}
	return r
}

func (r release) read(name string) []byte {
	b, err := os.ReadFile(filepath.Join(r.dir, name))
	must(r.t, err)
	return b
}

// put replaces a file without telling the service worker.
func (r release) put(name string, body []byte) {
	must(r.t, os.WriteFile(filepath.Join(r.dir, name), body, 0o644))
}

// publish replaces a file as a new version of the app would.
func (r release) publish(name string, body []byte) {
	entry := func(b []byte) []byte { return fmt.Appendf(nil, `"%x","size":%d`, sha256.Sum256(b), len(b)) }
	worker := bytes.Replace(r.read("sw.js"), entry(r.read(name)), entry(body), 1)
	version := fmt.Appendf(nil, `version: "%x"`, sha256.Sum256(worker))
	r.put(name, body)
	r.put("sw.js", regexp.MustCompile(`version: "\w+"`).ReplaceAll(worker, version))
}

// edit publishes a file with one replacement.
func (r release) edit(name, old, new string) {
	r.t.Helper()
	if !bytes.Contains(r.read(name), []byte(old)) {
		r.t.Fatalf("%s does not contain %q", name, old)
	}
	r.publish(name, bytes.Replace(r.read(name), []byte(old), []byte(new), 1))
}

// publishNextSchema publishes a program whose profile has one more migration.
func (r release) publishNextSchema() {
	source, err := filepath.Abs("../../client/internal/store/schema.go")
	must(r.t, err)
	text, err := os.ReadFile(source)
	must(r.t, err)
	found := regexp.MustCompile(`const schemaVersion = (\d+)`).FindSubmatch(text)
	version, _ := strconv.Atoi(string(found[1]))
	text = bytes.Replace(text, found[0], fmt.Appendf(nil, "const schemaVersion = %d", version+1), 1)
	text = append(text, `func init() { migrations = append(migrations, "CREATE TABLE later (x);") }`...)
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{source: write(r.t, "schema.go", text)}})
	must(r.t, err)
	program := filepath.Join(r.t.TempDir(), "program")
	build := exec.Command("go", "build", "-trimpath", "-tags=grpcnotrace", "-ldflags=-s -w",
		"-overlay", write(r.t, "overlay.json", overlay), "-o", program, "../../cmd/internal/app/web")
	build.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm")
	if out, err := build.CombinedOutput(); err != nil {
		r.t.Fatalf("%v\n%s", err, out)
	}
	body, err := os.ReadFile(program)
	must(r.t, err)
	code, memory, err := webapp.SplitModule(body)
	must(r.t, err)
	r.publish("app/starling.wasm", code)
	r.publish("app/starling.data", memory)
}

// serve makes the site serve r.
func (s *site) serve(r release) {
	s.web.AppDir = r.dir
	must(s.t, s.SetWeb(s.t.Context(), s.serving, s.web))
}
