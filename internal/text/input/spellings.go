package input

import (
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/unicode/norm"
)

// Stored keys were derived from a password in the form that their release gave it. This file lists those forms, so
// that every profile, export and backup opens. No new key is derived from them.

const bom = "\ufeff"

var markedUTF16 = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)

// Spellings returns the forms to try on a profile or an export, Password(s) first. s is a typed password, or the
// contents of a password file, which need not be text.
func Spellings(s string) []string {
	p := Password(s)
	raw := strings.TrimRight(s, "\r\n")
	powerShell, _ := markedUTF16.NewEncoder().String(p + "\r\n")
	forms := []string{p, guessedPassword(raw), raw, s, bom + p, norm.NFD.String(p), powerShell}
	if text, err := Text([]byte(s)); err == nil { // a new key derives from this if the text has U+FFFD
		forms = append(forms, strings.TrimRight(string(text), "\r\n"))
	}
	// A browser has never read a password from a file, and takes seconds for each form.
	if runtime.GOOS != "js" {
		for _, file := range unmarkedFiles(s) {
			forms = append(forms, guessedPassword(strings.TrimRight(file, "\r\n")))
		}
	}
	return distinct(forms)
}

// FirstLineSpellings is like Spellings for a backup of a cluster, whose passphrase is the first line of a file.
func FirstLineSpellings(contents string) []string {
	var forms []string
	if text, err := Text([]byte(contents)); err == nil {
		forms = append(forms, Password(FirstLine(text)))
	}
	for _, file := range append([]string{contents}, unmarkedFiles(contents)...) {
		forms = append(forms, guessedPassword(FirstLine([]byte(guessText(file)))))
	}
	return distinct(forms)
}

// codePages are the encodings in which Windows saves text as "ANSI".
var codePages = []encoding.Encoding{
	charmap.Windows1250, charmap.Windows1251, charmap.Windows1252, charmap.Windows1253, charmap.Windows1254, charmap.Windows1255,
	charmap.Windows1256, charmap.Windows1257, charmap.Windows1258, charmap.Windows874,
	japanese.ShiftJIS, korean.EUCKR, simplifiedchinese.GBK, traditionalchinese.Big5,
}

// unmarkedFiles returns the files that hold the same password as s in a code page, or in UTF-16 without a byte order mark.
func unmarkedFiles(s string) (files []string) {
	text, err := Text([]byte(s))
	password := strings.TrimRight(string(text), "\r\n")
	if err != nil || password == "" {
		return nil
	}
	for _, page := range codePages {
		if file, err := page.NewEncoder().String(Password(password)); err == nil {
			files = append(files, file)
		}
	}
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		for _, lineEnd := range []string{"\r\n", "\n", ""} {
			file, _ := unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().String(password + lineEnd) // it is valid UTF-8
			files = append(files, file)
		}
	}
	return files
}

// guessedPassword returns the form from which releases 0.3 to 0.7 derived keys.
func guessedPassword(s string) string { return normalize(guessText(s), s) }

// guessText decodes s as those releases did. They took invalid UTF-8 for Windows-1252.
func guessText(s string) string {
	switch {
	case strings.HasPrefix(s, "\xff\xfe"), strings.HasPrefix(s, "\xfe\xff"):
		s, _ = markedUTF16.NewDecoder().String(s) // both decoders replace what is invalid
	case !utf8.ValidString(s):
		s, _ = charmap.Windows1252.NewDecoder().String(s)
	}
	return strings.TrimPrefix(s, bom)
}

// distinct returns forms in their order, without repeated and empty ones.
func distinct(forms []string) (out []string) {
	for _, form := range forms {
		if form != "" && !slices.Contains(out, form) {
			out = append(out, form)
		}
	}
	return out
}
