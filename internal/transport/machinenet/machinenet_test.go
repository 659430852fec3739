package machinenet

import (
	"errors"
	"testing"
	"testing/synctest"
)

func errorOf[T any](_ T, err error) error { return err }

func TestFakeTimeHasNoNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		for name, err := range map[string]error{
			"dial TCP":       errorOf(DialContext(ctx, "tcp", "127.0.0.1:0")),
			"dial UDP":       errorOf(DialContext(ctx, "udp", "127.0.0.1:0")),
			"listen":         errorOf(Listen("tcp", "127.0.0.1:0")),
			"listen for UDP": errorOf(ListenPacket("udp", "127.0.0.1:0")),
			"look up host":   errorOf(LookupHost(ctx, "localhost")),
			"look up IP":     errorOf(LookupNetIP(ctx, "ip", "localhost")),
			"resolve":        errorOf(ResolveUDPAddr("udp", "localhost:0")),
		} {
			if !errors.Is(err, ErrFakeTime) {
				t.Errorf("%s: got %v, want %v", name, err, ErrFakeTime)
			}
		}
		if _, err := LookupNetIP(ctx, "ip", "127.0.0.1"); err != nil {
			t.Errorf("look up an IP address: got %v, want no error", err)
		}
	})
}

func TestRealTimeIsNotTakenForFake(t *testing.T) {
	if InFakeTime() {
		t.Error("got fake time outside a bubble")
	}
}
