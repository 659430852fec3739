package testenv

import "testing"

func TestTempDirLeavesRoomForSockets(t *testing.T) {
	const macOS = "/var/folders/zz/zyxvpxvq6csfxvn_n0000000000000/T/"
	for _, c := range []struct{ chosen, memory, want string }{
		{"", "/dev/shm", "/dev/shm"},
		{"", "", "/tmp"},
		{"/var/tmp", "/dev/shm", "/var/tmp"},
		{macOS, "/dev/shm", "/dev/shm"},
		{macOS, "", "/tmp"},
	} {
		if got := chooseTempDir(c.chosen, c.memory); got != c.want {
			t.Errorf("TMPDIR %q, memory %q: got %q, want %q", c.chosen, c.memory, got, c.want)
		}
	}
}
