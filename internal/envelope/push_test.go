package envelope_test

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
)

func TestPushOperationsVector(t *testing.T) {
	zeros := func(n int) string { return strings.Repeat("00", n) }
	r := &envelope.Request{Ops: []envelope.Op{
		envelope.Store{Namespace: envelope.Inbox, TTL: 10, Wake: &envelope.Tag{1}},
		envelope.Store{Namespace: envelope.GroupMail, TTL: 10, Silent: true},
		envelope.Fetched{Key: [16]byte{2}, UpTo: 3},
		envelope.TestPush{Key: [16]byte{4}},
	}}
	want := "01" + zeros(73) + "04" +
		"0100002c" + "0001" + zeros(16) + "0000000a" + "08" + "01" + zeros(15) + zeros(5) +
		"0100001c" + "0012" + zeros(16) + "0000000a" + "10" + zeros(5) +
		"0d000018" + "02" + zeros(15) + "0000000000000003" +
		"0e000010" + "04" + zeros(15)
	decoded, err := envelope.DecodeRequest(r.Encode())
	if err != nil || r.Check() != nil {
		t.Fatalf("decode: %v; check: %v", err, r.Check())
	}
	if got := hex.EncodeToString(decoded.Encode()); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestOnlyMessagesAreMarked(t *testing.T) {
	for _, op := range []envelope.Store{
		{Namespace: envelope.Sync, Wake: new(envelope.Tag)},
		{Namespace: envelope.Inbox, Silent: true},
		{Namespace: envelope.GroupMail, Wake: new(envelope.Tag), Silent: true},
	} {
		op.TTL = 10
		if envelope.CheckOp(op) == nil {
			t.Errorf("%+v passes", op)
		}
	}
}
