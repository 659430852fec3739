package licenses

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestEveryLinkedModuleHasALicence(t *testing.T) {
	testenv.Slow(t)
	b, err := Texts(t.Context(), "../..", nil, "./cmd/swarmd", "./cmd/sessionctl")
	if err != nil {
		t.Fatal(err)
	}
	text := string(b)
	for _, want := range []string{"GNU AFFERO GENERAL PUBLIC LICENSE", "==== github.com/hashicorp/raft v",
		"Mozilla Public License", "==== google.golang.org/grpc v", "The Go standard library"} {
		if !strings.Contains(text, want) {
			t.Errorf("the texts lack %q", want)
		}
	}
	if strings.Contains(text, "pgregory.net/rapid") {
		t.Error("the texts have a module that only tests import")
	}
}

func TestModuleWithoutALicenceIsAnError(t *testing.T) {
	if err := appendTexts(new(bytes.Buffer), "example.org/bare", t.TempDir()); !errors.Is(err, fault.NotFound) {
		t.Errorf("got %v, want NotFound", err)
	}
}
