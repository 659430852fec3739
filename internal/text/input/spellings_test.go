package input

import (
	"slices"
	"testing"
)

func TestPasswordsAreTheSameHoweverTheyWereSaved(t *testing.T) {
	const typed = "café noir"
	wide, _ := markedUTF16.NewEncoder().String(typed + "\r\n")
	bigEndian := "\xfe\xff\x00c\x00a\x00f\x00\xe9\x00 \x00n\x00o\x00i\x00r\x00\n"
	for _, saved := range []string{typed, bom + typed, "cafe\u0301 noir", wide, bigEndian, "café\u00a0noir \n"} {
		if got := Spellings(saved); got[0] != typed || !slices.Contains(got, saved) {
			t.Errorf("%q: got %q, want %q first and the bytes as they were", saved, got, typed)
		}
	}
	for _, old := range []string{bom + typed, "cafe\u0301 noir", wide} {
		if !slices.Contains(Spellings(typed), old) {
			t.Errorf("a password that was set as %q cannot be typed", old)
		}
	}
	for _, odd := range []string{" ", bom, "\xff\xfe\x00\xd8x", "\x81\x8d", "caf\xe9"} {
		if got := Password(odd); got != odd {
			t.Errorf("%q: got %q, want it unchanged", odd, got)
		}
	}
}

func TestPasswordFilesOfRelease07Open(t *testing.T) {
	// profile and backup are the strings from which release 0.7 derived keys, given the file.
	for _, test := range []struct{ name, file, asUTF8, profile, backup string }{
		{"Windows-1252", "caf\xe9 \x80\r\n", "café €\n", "caf\u00e9 \u20ac", "caf\u00e9 \u20ac"},
		{"UTF-16LE, CR LF", "p\x00w\x00\r\x00\n\x00", "pw\n", "p\x00w\x00\r\x00\n\x00", "p\x00w\x00"},
		{"UTF-16LE, LF", "p\x00w\x00\n\x00", "pw", "p\x00w\x00\n\x00", "p\x00w\x00"},
		{"UTF-16LE, no line ending", "p\x00w\x00", "pw\r\n", "p\x00w\x00", "p\x00w\x00"},
		{"UTF-16BE, CR LF", "\x00p\x00w\x00\r\x00\n", "pw\n", "\x00p\x00w\x00\r\x00", "\x00p\x00w\x00"},
		{"UTF-16BE, LF", "\x00p\x00w\x00\n", "pw\n", "\x00p\x00w\x00", "\x00p\x00w\x00"},
		{"UTF-16BE, no line ending", "\x00p\x00w", "pw\n", "\x00p\x00w", "\x00p\x00w"},
		{"UTF-16LE with an accent", "c\x00\xe9\x00\r\x00\n\x00", "cé\n", "c\x00\u00e9\x00\r\x00\n\x00", "c\x00\u00e9\x00"},
		{"UTF-16LE with the byte of CR in a letter", "a\x00\r\x01b\x00\n\x00", "ačb\n", "a\x00\r\x01b\x00\n\x00", "a\x00"},
		{"UTF-16LE with a byte that Windows-1252 lacks", "\x810B0\r\x00\n\x00", "めあ\n", "\x810B0\r\x00\n\x00", "\ufffd0B0"},
		{"UTF-16BE with a mark", "\xfe\xff\x00p\x00w\x00\n", "", "\xfe\xff\x00p\x00w\x00", "pw"},
		{"Windows-1250", "za\xbf\xf3\xb3\xe6\n", "zażółć\n", "za\u00bf\u00f3\u00b3\u00e6", "za\u00bf\u00f3\u00b3\u00e6"},
		{"Windows-1251", "\xea\xee\xf2\r\n", "кот\n", "\u00ea\u00ee\u00f2", "\u00ea\u00ee\u00f2"},
		{"Shift JIS", "\x82\xcb\x82\xb1\r\n", "ねこ", "\u201a\u00cb\u201a\u00b1", "\u201a\u00cb\u201a\u00b1"},
		{"random bytes", "\x9d\x00\xf1\a\n\xc3 \n", "", "\x9d\x00\xf1\a\n\xc3 ", "\ufffd\x00\u00f1\a"},
	} {
		for _, given := range []string{test.file, test.asUTF8} {
			if given == "" {
				continue
			}
			if got := Spellings(given); !slices.Contains(got, test.profile) {
				t.Errorf("%s, profile or export, given %q: got %q, want %q among them", test.name, given, got, test.profile)
			}
			if got := FirstLineSpellings(given); !slices.Contains(got, test.backup) {
				t.Errorf("%s, backup, given %q: got %q, want %q among them", test.name, given, got, test.backup)
			}
		}
	}
}

func TestFileThatSetsAPasswordOpensIt(t *testing.T) {
	wide, _ := markedUTF16.NewEncoder().String("p\ufffdss\r\n")
	for _, file := range []string{bom + "p\ufffdss\r\n", wide, "p\ufffdss\n"} {
		if set := Password("p\ufffdss"); !slices.Contains(Spellings(file), set) {
			t.Errorf("%q: got %q, want %q among them", file, Spellings(file), set)
		}
	}
}
