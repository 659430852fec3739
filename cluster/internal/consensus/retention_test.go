package consensus

import (
	"runtime"
	"testing"
	"weak"

	"github.com/hashicorp/raft"
)

func TestCacheDoesNotKeepTheResultsOfEntries(t *testing.T) {
	future := &struct { // as a leader's Raft allocates it
		log    raft.Log
		result *[1 << 20]byte
	}{raft.Log{Index: 1, Data: []byte("entry")}, new([1 << 20]byte)}
	result := weak.Make(future.result)
	cache := logCache{limit: 2000}
	cache.add(&future.log)
	runtime.GC()
	if result.Value() != nil {
		t.Error("a cache of 2,000 bytes keeps a result of 1 MiB")
	}
	var got raft.Log
	if !cache.get(1, &got) || string(got.Data) != "entry" {
		t.Errorf("got the entry %q", got.Data)
	}
}
