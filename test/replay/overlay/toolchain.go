package overlay

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

// The patches were written for knownRelease. Other releases of its series are accepted if all patches match.
const (
	knownSeries   = "go1.27."
	knownRelease  = knownSeries + "5"
	knownPlatform = "linux/amd64"
)

// ErrUnknownGo means that the patches were not written for a toolchain.
var ErrUnknownGo = errors.New("the seeded scheduler does not know this Go")

// A Toolchain is an installation of Go. Its fields are those of "go env -json".
type Toolchain struct {
	GOROOT       string
	GOVERSION    string
	GOOS         string
	GOARCH       string
	GOEXPERIMENT string
	GOMODCACHE   string
}

func (t Toolchain) validate() error {
	if !strings.HasPrefix(t.GOVERSION, knownSeries) {
		return fmt.Errorf("%w: got %s, want %sx", ErrUnknownGo, t.GOVERSION, knownSeries)
	}
	if platform := t.GOOS + "/" + t.GOARCH; platform != knownPlatform {
		return fmt.Errorf("%w: got %s, want %s", ErrUnknownGo, platform, knownPlatform)
	}
	if t.GOEXPERIMENT != "" {
		return fmt.Errorf("%w: got GOEXPERIMENT=%s, want none", ErrUnknownGo, t.GOEXPERIMENT)
	}
	if t.GOMODCACHE != "" && strings.HasPrefix(t.GOROOT, t.GOMODCACHE+string(filepath.Separator)) {
		return fmt.Errorf("%s is in the module cache, where the go command allows no overlay: install it from go.dev/dl",
			t.GOVERSION)
	}
	return nil
}
