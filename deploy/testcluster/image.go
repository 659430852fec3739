package main

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"github.com/starling-swarm/starling/internal/node/webapp"
)

// contentLabel holds the hash of an image's build context. An unchanged image is not built again, so that Compose
// leaves its containers running.
const contentLabel = "starling.testcluster.content"

// image returns the name of the project's own image, as in docker-compose.yml. With a shared one, the next container of
// a cluster would run the programs of another.
func (c *cluster) image() string { return "starling/swarmd:test-" + c.project }

// files maps the paths of a build context to their contents.
type files map[string][]byte

// buildImage does the work of the Dockerfile's first stage on this machine, and has Docker run the last stage.
func (c *cluster) buildImage(ctx context.Context, web bool) error {
	dockerfile, err := c.lastStage(web)
	if err != nil {
		return err
	}
	content := files{"Dockerfile": dockerfile, "image/etc/ssl/certs/ca-certificates.crt": rootCertificates()}
	err = c.step("compile swarmd and sessionctl for linux/"+c.arch, func() error { return c.addPrograms(ctx, content) })
	if err != nil {
		return err
	}
	if web {
		if err := c.step("compile the web app", func() error { return c.addWebApp(ctx, content) }); err != nil {
			return err
		}
	}
	return c.step("build the image", func() error { return c.load(ctx, content) })
}

// lastStage returns a Dockerfile that takes the image's files from the build context.
func (c *cluster) lastStage(web bool) ([]byte, error) {
	whole, err := os.ReadFile(c.composePath("Dockerfile"))
	if err != nil {
		return nil, err
	}
	start := strings.LastIndex(string(whole), "FROM scratch")
	if start < 0 {
		return nil, errors.New("read the Dockerfile: it has no stage FROM scratch")
	}
	stage := strings.ReplaceAll(string(whole[start:]), "--from=build ", "")
	stage += "\nENV GODEBUG=netdns=go" // the C library's resolver may need shared libraries
	if !web {
		stage += " SWARMD_WEB_NO_APP=true"
	}
	return []byte(stage + "\n"), nil
}

// rootCertificates returns Mozilla's roots as PEM. The machine's own are not in a file on every system.
func rootCertificates() []byte {
	var out []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil { // PEM cannot express one
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return out
}

func (c *cluster) addPrograms(ctx context.Context, content files) error {
	// The directory stays, because go does not link a program that is up to date.
	dir := filepath.Join(c.root, "bin", "testcluster")
	if err := c.compile(ctx, dir); err != nil {
		return err
	}
	return content.addTree("image/usr/bin/", dir)
}

// compile writes static programs to dir. It avoids every setting that would miss the packages which "go run" has
// cached: -trimpath, tags, and if possible a change of CGO_ENABLED, which affects all importers of package net.
func (c *cluster) compile(ctx context.Context, dir string) error {
	build := func(cgo, ldflags string) error {
		_, err := c.execute(ctx, command{
			args: []string{"go", "build", "-C", c.root, "-buildvcs=false", "-ldflags", ldflags,
				"-o", dir + string(filepath.Separator), "./cmd/swarmd", "./cmd/sessionctl"},
			env: []string{"GOOS=linux", "GOARCH=" + c.arch, "CGO_ENABLED=" + cgo},
		})
		return err
	}
	native, err := c.execute(ctx, command{args: []string{"go", "env", "GOOS", "GOARCH", "CGO_ENABLED"}})
	if err != nil {
		return err
	}
	if slices.Equal(strings.Fields(native), []string{"linux", c.arch, "1"}) {
		// This fails on a system without a static C library.
		if err := build("1", "-s -w -linkmode=external -extldflags=-static"); err == nil {
			return nil
		}
	}
	return build("0", "-s -w")
}

func (c *cluster) addWebApp(ctx context.Context, content files) error {
	dir, err := os.MkdirTemp("", "testcluster")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if _, err := c.buildWeb(ctx, webapp.BuildOptions{Out: dir, Uncompressed: true}); err != nil {
		return err
	}
	return content.addTree("image/usr/share/swarmd/web/", dir)
}

// load builds the image from content, unless the engine has it.
func (c *cluster) load(ctx context.Context, content files) error {
	archive, err := content.archive()
	if err != nil {
		return err
	}
	label := fmt.Sprintf("%s=%x", contentLabel, sha256.Sum256(archive))
	existing, err := c.docker(ctx, "images", "--quiet", "--filter", "label="+label, c.image())
	if err != nil || existing != "" {
		return err
	}
	_, err = c.execute(ctx, command{
		args:  []string{"docker", "build", "--force-rm", "--tag", c.image(), "--label", label, "-"},
		env:   []string{enginePlatform},
		stdin: bytes.NewReader(archive),
	})
	return err
}

func (f files) addTree(prefix, dir string) error {
	tree := os.DirFS(dir)
	return fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			f[prefix+name], err = fs.ReadFile(tree, name)
		}
		return err
	})
}

// archive returns the files and the image's /tmp as a tar archive. It has no times and sets all modes, so it does not
// depend on this machine's clock, umask or file system.
func (f files) archive() ([]byte, error) {
	modes := map[string]int64{"image/tmp/": 0o1777}
	for name := range f {
		modes[name] = 0o644
		if strings.HasPrefix(name, "image/usr/bin/") {
			modes[name] = 0o755
		}
		for i, r := range name {
			if r == '/' {
				modes[name[:i+1]] = 0o755
			}
		}
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(modes)) {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: modes[name], Size: int64(len(f[name]))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(f[name]); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
