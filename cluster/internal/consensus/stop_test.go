package consensus

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestOrderlyStopLogsNoFailure(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		var out bytes.Buffer
		c := startCluster(t, 1, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&out, nil)) })
		c.propose("a")
		m := c.leader()
		m.shut(func() {
			if err := m.group.Close(); err != nil {
				t.Error(err)
			}
		})
		if strings.Contains(out.String(), "failed") {
			t.Errorf("got:\n%s", out.String())
		}
	})
}
