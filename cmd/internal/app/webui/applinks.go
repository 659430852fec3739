package webui

import (
	"html/template"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Locations, email addresses and phone numbers open another app. Their addresses are built from validated parts, so that a
// sender can add no parameter, such as a hidden recipient or a dialer's service code.

var (
	geoLink = regexp.MustCompile(`(?i)geo:(-?\d+(?:\.\d+)?,-?\d+(?:\.\d+)?)(?:,-?\d+(?:\.\d+)?)?` +
		`(?:;crs=wgs84)?(?:;u=\d+(?:\.\d+)?)?(?:\?z=\d+)?`)
	email = regexp.MustCompile(`[a-zA-Z\d][\w.+'-]*@(?:[a-zA-Z\d-]+\.)+[a-zA-Z]{2,}`)
	// digitGroups matches a whole series, so that no part of a bank account's number passes for a phone number.
	digitGroups = regexp.MustCompile(`(?:\+|\(\d+\) ?)?\d+(?:(?:[ ./\x{a0}-]| / | ?\(\d+\) ?)\d+)*`)

	northAmerican = regexp.MustCompile(`^(?:\(\d{3}\) ?|(?:1-)?\d{3}-)\d{3}-\d{4}$`)
	// notPhone matches the start of a date, a range of days or times, or a decimal fraction.
	notPhone = regexp.MustCompile(`^\d\d[./-]\d\d?[./-](?:\d{4}|\d\d)(?:$|[ -]\d\d?(?:$|[./]))|^\d\d\.\d\d[ -]|^\+?\d+\.\d+$`)
)

// appLinks lists the patterns, and the functions that return the address for a match or "".
var appLinks = []struct {
	pattern *regexp.Regexp
	address func(string) string
}{{geoLink, geoAddress}, {email, mailAddress}, {digitGroups, phoneAddress}}

// findAppLinks returns the locations, email addresses and phone numbers in text.
func findAppLinks(text string) (found []atom) {
	for _, kind := range appLinks {
		for _, at := range kind.pattern.FindAllStringIndex(text, maxOtherLinks) {
			address := kind.address(text[at[0]:at[1]])
			if address != "" && standsAlone(text[:at[0]], text[at[1]:]) {
				found = append(found, atom{start: at[0], end: at[1], app: template.URL(address)})
			}
		}
	}
	return found
}

// continuation matches text that belongs to what precedes it, such as a parameter that changes a location.
var continuation = regexp.MustCompile(`^[?;:@-]\w`)

// standsAlone reports whether a match between two texts is not part of a longer word or address.
func standsAlone(before, after string) bool {
	inWord := func(r rune) bool { return (unicode.IsLetter(r) || unicode.IsDigit(r)) && !plain.JoinsWords(r) }
	previous, _ := utf8.DecodeLastRuneInString(strings.TrimRight(before, "._-"))
	next, _ := utf8.DecodeRuneInString(after)
	return !inWord(previous) && !inWord(next) && !continuation.MatchString(after)
}

func geoAddress(link string) string {
	at, ok := refs.Coordinates(geoLink.FindStringSubmatch(link)[1])
	if !ok {
		return ""
	}
	return "geo:" + at
}

func mailAddress(address string) string {
	if len(address) > 254 { // RFC 5321
		return ""
	}
	return "mailto:" + address
}

// phoneAddress accepts international numbers, national ones that begin with 0, and the North American notation. Other
// series of digits are more often amounts or references.
func phoneAddress(number string) string {
	international := strings.HasPrefix(number, "+")
	if international {
		number = strings.Replace(number, "(0)", "", 1) // dialed only within the country
	}
	digits := strings.Join(strings.FieldsFunc(number, func(r rune) bool { return !unicode.IsDigit(r) }), "")
	switch {
	case len(digits) > 15 || notPhone.MatchString(number):
		return ""
	case international && len(digits) >= 8:
		return "tel:+" + digits
	case len(digits) >= 9 && (digits[0] == '0' || northAmerican.MatchString(number)):
		return "tel:" + digits
	}
	return ""
}
