package service

import (
	"testing"

	"github.com/starling-swarm/starling/client"
)

func TestOnlyACheckShowsThatTheMailboxIsAvailable(t *testing.T) {
	replicas := []client.Replica{{State: "unknown"}}
	available := client.MailboxStatus{Replicas: replicas, Available: true}
	down := client.MailboxStatus{Replicas: replicas, Err: client.ErrMailboxUnavailable}
	inconclusive := client.MailboxStatus{Replicas: replicas}
	for name, c := range map[string]struct{ checked, known, want client.MailboxStatus }{
		"the replicas hang":       {inconclusive, available, inconclusive},
		"the check failed":        {client.MailboxStatus{}, available, inconclusive},
		"the outage is known":     {inconclusive, down, down},
		"the outage has begun":    {down, available, down},
		"the outage has ended":    {available, down, available},
		"the device is not ready": {available, inconclusive, available},
	} {
		got := latestOf(c.checked, c.known)
		if got.Available != c.want.Available || got.Err != c.want.Err || len(got.Replicas) != 1 {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
