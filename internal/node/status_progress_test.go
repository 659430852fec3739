package node

import "testing"

func TestProgressShowsBytesAndTimeLeft(t *testing.T) {
	for want, r := range map[string]ReplicaStatus{
		"":                                     {Lag: 1000},
		"0 B of 2.0 GiB":                       {FetchTotalBytes: 2 << 30},
		"1.0 MiB of 2.0 MiB, about 40s left":   {FetchedBytes: 1 << 20, FetchTotalBytes: 2 << 20, FetchLeftMS: 40_000},
		"1.0 MiB of 2.0 GiB, about 2h10m left": {FetchedBytes: 1 << 20, FetchTotalBytes: 2 << 30, FetchLeftMS: 7_811_000},
		"2.0 MiB of 2.0 MiB, verifying":        {FetchedBytes: 2 << 20, FetchTotalBytes: 2 << 20},
	} {
		if got := r.Progress(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
