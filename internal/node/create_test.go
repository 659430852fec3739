package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestCreateWritesNothingForBadInput(t *testing.T) {
	founding := func() Founding {
		return Founding{Cluster: "club", Site: Site{Out: filepath.Join(t.TempDir(), "node"), Host: "a.test",
			embedded: true, Resolve: func(_ context.Context, host string) ([]string, error) {
				if host != "a.test" {
					return nil, errors.New("no such host")
				}
				return []string{"192.0.2.1"}, nil
			}}}
	}
	for name, tt := range map[string]struct {
		change func(*Founding)
		want   error
	}{
		"unknown host":   {func(f *Founding) { f.Host = "b.test" }, ErrHost},
		"URL":            {func(f *Founding) { f.Host = "https://a.test" }, fault.Invalid},
		"host with port": {func(f *Founding) { f.Host = "a.test:7700" }, fault.Invalid},
		"any address":    {func(f *Founding) { f.Host = "0.0.0.0" }, fault.Invalid},
		"high port":      {func(f *Founding) { f.Port = 65534 }, fault.Invalid},
		"no name":        {func(f *Founding) { f.Cluster = "" }, fault.Invalid},
	} {
		f := founding()
		tt.change(&f)
		if _, err := Create(t.Context(), f); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
		if _, err := os.Stat(f.Out); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the directory was created", name)
		}
	}

	f := founding()
	f.Host = " A.Test. "
	if made, err := Create(t.Context(), f); err != nil || made.Config.Advertise.Peer != "a.test:7701" {
		t.Fatalf("host as people type it: got %+v, %v", made, err)
	}
	key, _ := os.ReadFile(filepath.Join(f.Out, AdminKeyFile))
	if _, err := Create(t.Context(), f); !errors.Is(err, fault.Exists) {
		t.Errorf("over a node: got %v, want exists", err)
	}
	after, err := os.ReadFile(filepath.Join(f.Out, AdminKeyFile))
	if err != nil || string(after) != string(key) {
		t.Errorf("the admin key has changed: %v", err)
	}
}
