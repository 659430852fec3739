package envelope

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// encodedFault returns an error in the layout that release 0.7 reads and writes.
func encodedFault(kind fault.Kind, head uint64, text string) []byte {
	b := binary.BigEndian.AppendUint64([]byte{byte(kind), 0, 0, 0, 0}, head)
	b = binary.BigEndian.AppendUint64(b, 0) // 0.7 takes this for a directory version, whatever the kind is
	return append(append(b, byte(len(text))), text...)
}

func TestReasonTravelsInTheLayoutOfRelease07(t *testing.T) {
	sent := EncodeFault(fault.New(fault.Limited, "", "any wording").Because(reason.ClusterFull))
	if want := encodedFault(fault.Limited, 2, "any wording"); !bytes.Equal(sent, want) {
		t.Errorf("got %x, want %x", sent, want)
	}
	if got, err := DecodeFault(sent); err != nil || !fault.HasReason(got, reason.ClusterFull) || got.Head != 0 {
		t.Errorf("got %#v, %v; want the reason and no head", got, err)
	}
	if got, err := DecodeFault(encodedFault(fault.Stale, 2, "")); err != nil || got.Reason != nil || got.Head != 2 {
		t.Errorf("Stale: got %#v, %v; want the head and no reason", got, err)
	}
	old := encodedFault(fault.Limited, 0, "the mailbox holds 9 bytes of 10")
	if got, err := DecodeFault(old); err != nil || !fault.HasReason(got, reason.MailboxFull) {
		t.Errorf("from release 0.7: got %#v, %v; want the reason MailboxFull", got, err)
	}
}
