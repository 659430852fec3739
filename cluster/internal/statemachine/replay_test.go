package statemachine

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestReplayStoresOnlyMessagesAndProlongsNone(t *testing.T) {
	const signed = unixms.Time(1e12)
	v := &View{now: signed.Add(time.Hour)}
	for name, test := range map[string]struct {
		op  envelope.Op
		ttl uint32 // 0: refused
	}{
		"message":       {envelope.Store{Namespace: envelope.Inbox, TTL: 3700}, 100},
		"group message": {envelope.Store{Namespace: envelope.GroupMail, TTL: 7200}, 3600},
		"expired":       {envelope.Store{Namespace: envelope.Inbox, TTL: 3600}, 0},
		"day key":       {envelope.Store{Namespace: envelope.Days, TTL: 7200}, 0},
		"delete":        {envelope.DeleteBefore{Before: 1}, 0},
	} {
		r := &envelope.Request{Ops: []envelope.Op{test.op}}
		err := v.shortenForReplay(r, &Ingress{Signed: envelope.Signed{TimeMS: signed}})
		switch {
		case test.ttl == 0 && (err == nil || !errors.Is(err, fault.Denied)):
			t.Errorf("%s: got %v, want it denied", name, err)
		case test.ttl != 0 && (err != nil || r.Ops[0].(envelope.Store).TTL != test.ttl):
			t.Errorf("%s: got %+v, %v, want a TTL of %d s", name, r.Ops[0], err, test.ttl)
		}
	}
}
