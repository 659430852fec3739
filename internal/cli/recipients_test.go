package cli

import (
	"bytes"
	"testing"

	"filippo.io/age"
)

func TestSpareIdentitySharesAFileWithEitherKindOfKey(t *testing.T) {
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"age1xt3e2vmhvzec7nvmmrd9ytvl8wsrefg8hk87yzgw08gavp57avjsvu2mf9", hybrid.Recipient().String()} {
		to, err := ParseRecipients(key)
		if err != nil {
			t.Fatal(err)
		}
		id, spare, err := SpareIdentity(to[0])
		if err != nil {
			t.Fatal(err)
		}
		var file bytes.Buffer
		w, err := age.Encrypt(&file, to[0], spare)
		if err != nil {
			t.Fatalf("encrypt to %.12s: %v", key, err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := age.Decrypt(&file, id); err != nil {
			t.Errorf("decrypt beside %.12s: %v", key, err)
		}
	}
}
