package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/swarm"
)

func TestFollowWindowIsWideOnlyForSmallEnvelopesAndOnRequest(t *testing.T) {
	for _, tt := range []struct {
		name   string
		credit []uint32
		size   int
		want   int
	}{
		{"not asked", nil, 100, swarm.Window},
		{"credit for nothing sent", []uint32{1 << 31}, 100, swarm.Window},
		{"asked", []uint32{swarm.WideCredit}, swarm.SmallBody, swarm.WideWindow},
		{"asked, large envelopes", []uint32{swarm.WideCredit}, swarm.SmallBody + 1, swarm.Window},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := followWindow{credit: make(chan uint32, 1)}
			for _, c := range tt.credit {
				w.credit <- c
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			got := 0
			for w.acquire(ctx, tt.size) == nil {
				got++
			}
			if got != tt.want {
				t.Errorf("%s: got %d envelopes ahead, want %d", tt.name, got, tt.want)
			}
		})
	}
}
