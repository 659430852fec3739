package refs

import (
	"slices"
	"testing"
)

func TestNearest(t *testing.T) {
	verbs := []string{"send", "receive", "restore", "listen", "log", "device", "contact"}
	for _, tc := range []struct {
		typed string
		want  []string
	}{
		{"sned", []string{"send"}},
		{"recieve", []string{"receive"}},
		{"dev", []string{"device"}},
		{"Lisen", []string{"listen"}},
		{"xyzzy", nil},
		{"", nil},
	} {
		if got := Nearest(tc.typed, verbs); !slices.Equal(got, tc.want) {
			t.Errorf("nearest(%q): got %q, want %q", tc.typed, got, tc.want)
		}
	}
}
