package process

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSharedSecretMayBeRandomBytes(t *testing.T) {
	dir := t.TempDir()
	for file, want := range map[string]string{"\ufeffsecret\r\n": "secret", "\xff\xfes\x00\n\x00": "s", "\x9d\x00\xf1\n": "\x9d\x00\xf1"} {
		if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadSharedSecret(Local{Dir: dir}, "secret"); err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", file, got, err, want)
		}
	}
}
