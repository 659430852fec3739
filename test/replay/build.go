package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/test/replay/overlay"
)

const module = "github.com/starling-swarm/starling"

// A builder compiles tests with the seeded scheduler.
type builder struct {
	dir     string
	overlay string
}

// A program is the compiled tests of a package.
type program struct {
	pkg  string // the package's path in the module, which is also its directory
	path string
}

func newBuilder(ctx context.Context, dir string) (*builder, error) {
	if _, err := os.Stat("test/replay"); err != nil {
		return nil, fmt.Errorf("run this from the root of the repository: %w", err)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	settings, err := goCommand(ctx, "env", "-json")
	if err != nil {
		return nil, err
	}
	var toolchain overlay.Toolchain
	if err := json.Unmarshal(settings, &toolchain); err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	path, err := overlay.Write(filepath.Join(dir, "overlay"), toolchain)
	if err != nil {
		return nil, err
	}
	return &builder{dir: dir, overlay: path}, nil
}

func (b *builder) build(ctx context.Context, pkg string) (program, error) {
	// With the suffix .test, package testenv would replace the run's own temporary directory.
	path := filepath.Join(b.dir, strings.ReplaceAll(pkg, "/", "_")+".replay")
	const withoutDWARF = "-ldflags=-w" // links faster
	_, err := goCommand(ctx, "test", "-c", "-vet=off", "-trimpath", withoutDWARF, "-overlay", b.overlay, "-o", path, "./"+pkg)
	return program{pkg: pkg, path: path}, err
}

// buildAll builds several packages at a time, because loading and linking each use only one processor.
func (b *builder) buildAll(ctx context.Context, packages []string) ([]program, error) {
	programs := make([]program, len(packages))
	builds, ctx := errgroup.WithContext(ctx)
	builds.SetLimit(runtime.GOMAXPROCS(0))
	for i, pkg := range packages {
		builds.Go(func() (err error) {
			programs[i], err = b.build(ctx, pkg)
			return err
		})
	}
	return programs, builds.Wait()
}

// packagesWithTests expands a pattern of the go command to paths in the module.
func packagesWithTests(ctx context.Context, pattern string) ([]string, error) {
	listing, err := goCommand(ctx, "list", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}", pattern)
	if err != nil {
		return nil, err
	}
	var packages []string
	for path := range strings.FieldsSeq(string(listing)) {
		packages = append(packages, strings.TrimPrefix(path, module+"/"))
	}
	return packages, nil
}

// goCommand runs the go command without the settings that would give each machine another program, and another trace.
func goCommand(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOAMD64=v1", "GOFLAGS=-buildvcs=false")
	var problems bytes.Buffer
	cmd.Stderr = &problems
	output, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, bytes.TrimSpace(problems.Bytes()))
	}
	return output, nil
}
