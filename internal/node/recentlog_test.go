package node

import (
	"io"
	"log/slog"
	"strings"
	"testing"
)

func TestRecentLogKeepsTheNewestWholeLines(t *testing.T) {
	var recent recentLog
	var level slog.LevelVar
	level.Set(slog.LevelError)
	log := recent.tee(slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: &level})))
	for i := range 1000 {
		log.Info(strings.Repeat("x", 1000), "line", i)
	}
	log.Info(strings.Repeat("x", 2*recentLogBytes))
	log.Debug("hidden")
	level.Set(slog.LevelDebug)
	log.Debug("wanted")
	got := string(recent.lines())
	if len(got) > 2*recentLogBytes || !strings.HasPrefix(got, "time=") {
		t.Errorf("got %d bytes that begin with %.20q", len(got), got)
	}
	for text, want := range map[string]bool{"line=0\n": false, "line=800\n": true, "line=999\n": true, "hidden": false, "wanted": true} {
		if strings.Contains(got, text) != want {
			t.Errorf("%q: got kept %v, want %v", text, !want, want)
		}
	}
}
