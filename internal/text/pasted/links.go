package pasted

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Mail and chat programs put a link into a sentence, break it into lines, add a label or a query, or wrap it in the
// address of a scanner. The finder undoes their escaping, and takes the end of a link from its length or its checksum.

// Limits of the search.
const (
	maxSearched   = 64 << 10
	maxLinkStarts = 16
	maxLinkChars  = 8192
	maxWrappings  = 3 // a forwarded mail passes several scanners
)

const (
	linkScheme = "starling:"
	// GroupLinkChars is the length of a group link after its prefix. The other kinds end with a checksum.
	GroupLinkChars = 68
)

var linkKinds = []string{"invite/", "cluster/", "device/", "group/", "join/"}

// The expressions apply to the result of markBreaks, in which a line feed may stand between any two characters.
var (
	breaks    = regexp.MustCompile(`(=\r?\n|[\s>\\\p{Z}\p{C}])+`)
	escape    = regexp.MustCompile(`%\n?[[:xdigit:]]\n?[[:xdigit:]]`)
	linkStart = regexp.MustCompile(`(?i)s\n?t\n?a\n?r\n?l\n?i\n?n\n?g\n?:(\n?[a-z][a-z\n]{3,12}/)?`)
	// Proofpoint writes "-" for "%" and "_" for "/". Sophos uses base64.
	dashedURL = regexp.MustCompile(`[?&]u=https?-3A[^&]+`)
	codedURL  = regexp.MustCompile(`[?&]u=aHR0c[\w+/\n-]+`)
)

// Link returns the link in a pasted text. It returns an incomplete link as far as it goes, so that its parser can say what is wrong,
// and a text without a link trimmed. It fetches nothing. Errors: Invalid, if the text has several different links.
func Link(text string) (string, error) {
	links := findLinks(text)
	if len(links) > 1 {
		return "", fault.New(fault.Invalid, "read link", "the text has %d different links: give only the one that you mean",
			len(links)).Because(reason.SeveralLinks)
	}
	if len(links) == 0 {
		return strings.TrimSpace(text), nil
	}
	return links[0], nil
}

// CutPrefix returns what follows prefix in the first link of a pasted text; the case of the prefix does not count. It returns false
// if that is no such link. A parser calls Link first, which refuses several links.
func CutPrefix(s, prefix string) (rest string, ok bool) {
	if links := findLinks(s); len(links) > 0 {
		s = links[0]
	} else {
		s = Clean(s)
	}
	if len(s) < len(prefix) || !strings.EqualFold(s[:len(prefix)], prefix) {
		return "", false
	}
	return s[len(prefix):], true
}

// findLinks returns the distinct complete links in a text, or else the first incomplete one that names its kind.
func findLinks(text string) []string {
	if len(text) > maxSearched {
		return nil
	}
	text = unescape(markBreaks(text))
	var complete, incomplete []string
	for _, at := range linkStart.FindAllStringIndex(text, maxLinkStarts) {
		prefix, rest := strings.ToLower(unbroken(text[at[0]:at[1]])), text[at[1]:]
		if strings.HasSuffix(text[:at[0]], "/") {
			continue // no client puts a link into a path, which the server would see
		}
		var body string
		switch prefix {
		case linkScheme:
			if id, err := ident.ParseAccountID(strings.ToLower(wordAt(rest, 2*len(ident.AccountID{})))); err == nil {
				body = id.String()
			}
		case linkScheme + "group/":
			body = wordAt(rest, GroupLinkChars)
		default:
			body = upToChecksum(codedAt(rest))
		}
		if body != "" && !slices.Contains(complete, prefix+body) {
			complete = append(complete, prefix+body)
		}
		if body == "" && slices.Contains(linkKinds, strings.TrimPrefix(prefix, linkScheme)) && incomplete == nil {
			incomplete = []string{prefix + strings.TrimRightFunc(unbroken(rest), isNotCoded)}
		}
	}
	if len(complete) == 0 {
		return incomplete
	}
	return complete
}

// markBreaks replaces each run of white space, quotation marks of mail and invisible characters with one line feed.
func markBreaks(text string) string { return breaks.ReplaceAllString(text, "\n") }

func unbroken(text string) string { return strings.ReplaceAll(text, "\n", "") }

// unescape decodes the addresses that others are wrapped in. No link has a character that this changes.
func unescape(text string) string {
	for range maxWrappings {
		text = dashedURL.ReplaceAllStringFunc(text, strings.NewReplacer("-", "%", "_", "/").Replace)
		text = escape.ReplaceAllStringFunc(text, func(s string) string {
			c, _ := hex.DecodeString(unbroken(s[1:]))
			return string(c)
		})
		text = codedURL.ReplaceAllStringFunc(text, func(s string) string {
			coded := strings.NewReplacer("+", "-", "/", "_").Replace(s[len("?u="):])
			address, _ := base64.RawURLEncoding.DecodeString(coded) // up to the first error
			return "\n" + string(address) + "\n"
		})
	}
	return text
}

// wordAt returns the first n characters of s if they are base64url and end a word, and otherwise "".
func wordAt(s string, n int) string {
	var word []byte
	for ; len(s) > 0 && len(word) < n; s = s[1:] {
		if s[0] != '\n' {
			word = append(word, s[0])
		}
	}
	if len(word) < n || bytes.ContainsFunc(word, isNotCoded) || len(s) > 0 && isPlain(rune(s[0])) {
		return ""
	}
	return string(word)
}

func isNotCoded(r rune) bool { return !isPlain(r) && r != '-' && r != '_' }

// codedAt returns the base64url characters at the start of s.
func codedAt(s string) string {
	if end := strings.IndexFunc(s, func(r rune) bool { return isNotCoded(r) && !unicode.IsSpace(r) }); end >= 0 {
		s = s[:end]
	}
	s = unbroken(s)
	return s[:min(len(s), maxLinkChars)]
}

// upToChecksum returns the start of coded that ends with the first four bytes of the SHA-256 of its other bytes, or "".
func upToChecksum(coded string) string {
	raw, _ := base64.RawURLEncoding.DecodeString(coded) // a surplus last character is an error, and leaves the bytes before it
	h, sum := sha256.New(), make([]byte, 0, sha256.Size)
	for n := 1; n+4 <= len(raw); n++ {
		h.Write(raw[n-1 : n])
		if !bytes.Equal(h.Sum(sum)[:4], raw[n:n+4]) {
			continue
		}
		if link := base64.RawURLEncoding.EncodeToString(raw[:n+4]); strings.HasPrefix(coded, link) {
			return link
		}
	}
	return ""
}
