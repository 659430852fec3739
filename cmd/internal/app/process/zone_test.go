package process

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// travel makes the system's zone one with a fixed offset.
func travel(t *testing.T, offset int) {
	data := append([]byte("TZif"), make([]byte, 16+4*4)...)
	data = binary.BigEndian.AppendUint32(data, 1) // types
	data = binary.BigEndian.AppendUint32(data, 4) // bytes of their names
	data = binary.BigEndian.AppendUint32(data, uint32(offset))
	if err := os.WriteFile(systemZoneFile, append(data, "\x00\x00FAR\x00"...), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestZoneFollowsTheSystem(t *testing.T) {
	defer func(file string) { systemZoneFile = file }(systemZoneFile)
	systemZoneFile = filepath.Join(t.TempDir(), "localtime")
	zone := time.FixedZone(systemZone, 3600)
	for _, want := range []int{-5 * 3600, 9 * 3600} {
		travel(t, want)
		zone = CurrentZone(zone)
		for _, z := range []*time.Location{zone, LoadZone(systemZone, want)} {
			if name, got := time.Now().In(z).Zone(); got != want || name != "FAR" {
				t.Errorf("got %s with the offset %d, want FAR with %d", name, got, want)
			}
		}
	}
	if got := CurrentZone(time.UTC); got != time.UTC {
		t.Errorf("a zone that TZ names: got %v, want it unchanged", got)
	}
	if _, got := time.Now().In(LoadZone(systemZone, 1800)).Zone(); got != 1800 {
		t.Errorf("a caller that sees another zone: got the offset %d, want 1800", got)
	}
}
