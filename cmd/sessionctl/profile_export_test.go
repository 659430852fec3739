package main

import (
	"bytes"
	"testing"

	"filippo.io/age"
)

func TestExportOfRelease07OpensWithItsPassphraseInUTF8(t *testing.T) {
	const form = "\x00p\x00w\x00\r\x00" // of "pw" in unmarked UTF-16, as release 0.7 read it
	to, err := age.NewScryptRecipient(form)
	if err != nil {
		t.Fatal(err)
	}
	to.SetWorkFactor(4)
	var sealed bytes.Buffer
	w, err := age.Encrypt(&sealed, to)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	ids, err := passphraseIdentities("pw\n")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := age.Decrypt(&sealed, ids...); err != nil {
		t.Errorf("got %v, want the password in UTF-8 to open it", err)
	}
}
