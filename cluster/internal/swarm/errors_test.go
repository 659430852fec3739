package swarm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/internal/fault"
)

// The text of an unclassified error goes to the log, and never to a client or a peer.
func TestUnclassifiedErrorsStayOutOfResponses(t *testing.T) {
	var log bytes.Buffer
	svc := New(Config{Clock: clock.New(clock.Config{Wall: time.Now}),
		Logger: slog.New(slog.NewTextHandler(&log, nil))})
	places := map[string]func(error) string{
		"do": func(err error) string { return fmt.Sprintf("%+v", svc.refusal(err).Err()) },
		"forward": func(err error) string {
			return fmt.Sprintf("%+v", svc.refuseForwarded(1, err).Fault)
		},
	}
	for method, answer := range places {
		log.Reset()
		if got := answer(errors.New("disk 7 is on fire")); strings.Contains(got, "on fire") ||
			!strings.Contains(got, "internal error") {
			t.Errorf("%s: the answer is %s, want an internal error without text", method, got)
		}
		if got := log.String(); !strings.Contains(got, "method="+method+` err="disk 7 is on fire"`) {
			t.Errorf("%s: the log has %q, want the method and the error", method, got)
		}
		log.Reset()
		if got := answer(fault.New(fault.Denied, "", "not yours")); !strings.Contains(got, "not yours") ||
			log.Len() != 0 {
			t.Errorf("%s: a classified error: the answer is %s, the log has %q", method, got, &log)
		}
		if got := answer(context.Canceled); !strings.Contains(got, "gave up waiting") || log.Len() != 0 {
			t.Errorf("%s: an ended context: the answer is %s, the log has %q", method, got, &log)
		}
	}
}
