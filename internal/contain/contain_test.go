package contain

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func quoteSecret() { panic(errors.New("secret")) }

func checkReport(t *testing.T, lines []string) {
	t.Helper()
	if len(lines) != 1 || !strings.Contains(lines[0], "quoteSecret (contain_test.go:") ||
		strings.Contains(lines[0], "secret") {
		t.Errorf("got the reports %q, want one with the place of the panic and without its value", lines)
	}
}

func TestPanicIsReportedOnceWithoutItsValue(t *testing.T) {
	var lines []string
	log := NewLog(func(text string) { lines = append(lines, text) })
	for range 3 {
		if log.Try("draw", quoteSecret) || !log.Try("draw", func() {}) {
			t.Error("Try does not report whether the function returned")
		}
	}
	checkReport(t, lines)
	if (*Log)(nil).Try("draw", quoteSecret) {
		t.Error("a nil Log hides the failure from its caller")
	}
	if err := Run(func() error { return io.EOF }); err != io.EOF {
		t.Errorf("got %v, want the function's own error", err)
	}
}

func TestPanicOfAHandlerAbortsItsResponse(t *testing.T) {
	var lines []string
	log := NewLog(func(text string) { lines = append(lines, text) })
	for _, serve := range []func(){quoteSecret, func() { panic(http.ErrAbortHandler) }} {
		func() {
			defer func() {
				if got := recover(); got != http.ErrAbortHandler {
					t.Errorf("got the panic %v, want http.ErrAbortHandler", got)
				}
			}()
			h := log.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { serve() }))
			h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/secret", nil))
		}()
	}
	checkReport(t, lines)
}
