package webapp

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/andybalholm/brotli"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/licenses"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/locale"
)

// Places in the source tree.
const (
	module     = "github.com/starling-swarm/starling"
	programDir = "cmd/internal/app/web"
	pageDir    = "cmd/internal/app/webui/static"
	localeDir  = "internal/text/locale"
)

const brotliSuffix = ".br"

// BuildOptions configures Build.
type BuildOptions struct {
	Out          string // the directory to write: missing, empty, or an earlier build
	Uncompressed bool   // leave out the Brotli form of each file
}

// Source returns the root of Starling's source: the module of the working directory, or else the one that this
// program was built from. Errors: NotFound.
func Source(ctx context.Context) (string, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", fault.New(fault.NotFound, "build the web app", "the go command is not installed")
	}
	listed, _ := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", module).Output() // "" outside
	_, thisFile, _, _ := runtime.Caller(0)
	for _, root := range []string{string(bytes.TrimSpace(listed)), filepath.Join(thisFile, "..", "..", "..", "..")} {
		if _, err := os.Stat(filepath.Join(root, programDir)); err == nil && filepath.IsAbs(root) {
			return root, nil
		}
	}
	return "", fault.New(fault.NotFound, "build the web app", "run this in a checkout of Starling")
}

// Build compiles the app and writes its files. It returns the app's version, a hash of them. Errors: NotFound (Go or
// the source), Exists (Out holds other files), Internal.
func Build(ctx context.Context, o BuildOptions) (version string, err error) {
	entries, _ := os.ReadDir(o.Out) // a missing directory is created
	if _, err := os.Stat(filepath.Join(o.Out, "sw.js")); err != nil && len(entries) > 0 {
		return "", fault.New(fault.Exists, "build the web app", "%s is not empty and holds no earlier build", o.Out)
	}
	root, err := Source(ctx)
	if err != nil {
		return "", err
	}
	files, err := gather(ctx, root)
	if err == nil {
		version, err = assemble(files)
	}
	if err == nil {
		err = write(o, files)
	}
	if err != nil {
		return "", fault.Wrap(fault.Internal, "build the web app", err)
	}
	return version, nil
}

// gather returns the app's sources and the compiled program, by their names on the server.
func gather(ctx context.Context, root string) (map[string][]byte, error) {
	files := map[string][]byte{}
	for prefix, dir := range map[string]string{"static": pageDir, "app": programDir + "/app"} {
		tree := os.DirFS(filepath.Join(root, dir))
		err := fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() && path.Ext(name) != ".ts" && !strings.HasPrefix(e.Name(), ".") {
				files[prefix+"/"+name], err = fs.ReadFile(tree, name)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	if err := addMessages(files, os.DirFS(filepath.Join(root, localeDir))); err != nil {
		return nil, err
	}
	temp, err := os.MkdirTemp("", "starling-web")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	for name, dir := range map[string]string{"starling.wasm": programDir, "grinder.wasm": programDir + "/grinder"} {
		program := filepath.Join(temp, name)
		_, err := runGo(ctx, root, "build", "-trimpath", "-buildvcs=false", "-tags=grpcnotrace", withoutInlining,
			"-ldflags=-s -w -buildid=", "-o", program, "./"+dir)
		if err != nil {
			return nil, err
		}
		if files["app/"+name], err = os.ReadFile(program); err != nil {
			return nil, err
		}
	}
	if files["app/starling.wasm"], files["app/starling.data"], err = SplitModule(files["app/starling.wasm"]); err != nil {
		return nil, err
	}
	files["licenses.txt"], err = licenses.Texts(ctx, root, wasmEnv, "./"+programDir+"/...")
	if err != nil {
		return nil, err
	}
	goroot, err := runGo(ctx, root, "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	files["app/wasm_exec.js"], err = os.ReadFile(filepath.Join(goroot, "lib", "wasm", "wasm_exec.js"))
	return files, err
}

// addMessages adds the translations that the page and the service worker need without the program.
func addMessages(files map[string][]byte, catalogs fs.FS) error {
	page, worker := map[string][]byte{}, map[string][]byte{}
	for name, source := range files {
		if strings.HasPrefix(name, "app/sw") {
			worker[name] = source
		} else {
			page[name] = source
		}
	}
	ofPage, pageErr := locale.Script(catalogs, page)
	ofWorker, workerErr := locale.Script(catalogs, worker)
	files["static/messages.js"], files["app/sw-messages.js"] = []byte("export "+ofPage), []byte(ofWorker)
	return errors.Join(pageErr, workerErr)
}

// withoutInlining applies to Starling's own packages, whose time is spent in the libraries that they call. It saves 6%
// of the download.
const withoutInlining = "-gcflags=" + module + "/...=-l"

// wasmEnv selects the platform, and clears the variables that would make the build differ between machines.
var wasmEnv = []string{"GOOS=js", "GOARCH=wasm", "CGO_ENABLED=0", "GOFLAGS=", "GOWASM=", "GOEXPERIMENT="}

func runGo(ctx context.Context, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), wasmEnv...)
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("go %s: %s", args[0], bytes.TrimSpace(failed.Stderr))
	}
	return strings.TrimSpace(string(out)), err
}

// releaseFile is an entry of the service worker's list of files.
type releaseFile struct {
	SHA256  string            `json:"sha256"`
	Size    int               `json:"size"`
	Headers map[string]string `json:"headers"`
}

// assemble adds the page and the service worker to files. The service worker lists the hashes of all
// others, so that every change makes browsers fetch a new and complete copy.
func assemble(files map[string][]byte) (version string, err error) {
	take := func(name string) string {
		defer delete(files, name)
		return string(files[name])
	}
	page, worker := take("static/index.html"), take("app/sw.js")
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.HasPrefix(name, "app/sw-") {
			worker += "\n" + take(name)
		}
	}
	// The graphical client's page, with the app's start in place of its own.
	for _, edit := range [][2]string{
		{`<meta charset="utf-8">`, `<meta charset="utf-8">` + "\n" +
			`  <meta http-equiv="Content-Security-Policy" content="` + pageSources + `">`},
		{`<script type="module" src="/static/main.js"></script>`, strings.TrimSpace(take("app/head.html"))},
		{"</body>", take("app/body.html") + "</body>"},
	} {
		if strings.Count(page, edit[0]) != 1 {
			return "", fmt.Errorf("index.html must contain %s once", edit[0])
		}
		page = strings.Replace(page, edit[0], edit[1], 1)
	}
	files["index.html"] = []byte(page)
	listed := map[string]releaseFile{}
	for name, body := range files {
		listed[name] = releaseFile{sum(body), len(body), headersOf(name)}
	}
	list, err := json.Marshal(listed)
	if err != nil {
		return "", err
	}
	version = sum(append(list, worker...))[:12]
	files["sw.js"] = fmt.Appendf(nil, "const release = {version: %q, files: %s};\n%s", version, list, worker)
	return version, nil
}

func sum(b []byte) string {
	h := sha256.Sum256(b)
	return hex.EncodeToString(h[:])
}

// write stores files and their sums, and removes those of an earlier build. The service worker comes last, because
// it makes browsers fetch the rest.
func write(o BuildOptions, files map[string][]byte) error {
	if !o.Uncompressed {
		for _, name := range slices.Sorted(maps.Keys(files)) {
			if path.Ext(name) == ".png" {
				continue
			}
			var packed bytes.Buffer
			w := brotli.NewWriterOptions(&packed, brotli.WriterOptions{Quality: brotli.BestCompression, LGWin: 24})
			_, err := w.Write(files[name])
			if err := errors.Join(err, w.Close()); err != nil {
				return err
			}
			files[name+brotliSuffix] = packed.Bytes()
		}
	}
	var sums bytes.Buffer
	names := slices.Sorted(maps.Keys(files)) // sw.js sorts last
	for _, name := range names {
		fmt.Fprintf(&sums, "%s  %s\n", sum(files[name]), name)
	}
	earlier, _ := os.ReadFile(filepath.Join(o.Out, SumsFile)) // there may be none
	for line := range strings.Lines(string(earlier)) {
		if _, name, _ := strings.Cut(strings.TrimSpace(line), "  "); files[name] == nil && filepath.IsLocal(name) {
			_ = os.Remove(filepath.Join(o.Out, name)) // it may be gone already
		}
	}
	files[SumsFile] = sums.Bytes()
	for _, name := range append(names, SumsFile) {
		to := filepath.Join(o.Out, name)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := safefile.ReplaceMode(to, files[name], 0o644); err != nil {
			return err
		}
	}
	return nil
}
