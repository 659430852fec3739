package refs

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// The address of a map can have the position of a pin, and that of the centre of the view. The centre counts only if the map shows
// no pin. If the address has just the name of a place, it has no position.

// IsAddress reports whether text is meant as a link, not as two angles.
func IsAddress(text string) bool { return address.MatchString(text) }

var (
	address = regexp.MustCompile(`:|\pL\.\pL+/`)
	// knownHost matches the maps that have the latitude first. Some others begin with the longitude.
	knownHost = regexp.MustCompile(`^(?:www\.|maps\.)?(google|apple)\.`)

	googlePin    = regexp.MustCompile(`!3d(-?[\d.]+)!4d(-?[\d.]+)`)
	googlePlace  = regexp.MustCompile(`/(?:place|search)/([^/@][^/]*)`)
	googleCentre = regexp.MustCompile(`/@(-?[\d.]+,-?[\d.]+)`)
	osmCentre    = regexp.MustCompile(`(?:^|&)map=\d+/(-?[\d.]+)/(-?[\d.]+)`)
	pinLabel     = regexp.MustCompile(`\([^&]*`)
	route        = regexp.MustCompile(`/(?:dir|directions)(?:/|$)`)
	osmPlace     = regexp.MustCompile(`^/(?:node|way|relation|note|search|directions)`)
	geoPosition  = regexp.MustCompile(`^(-?[\d.]+, ?-?[\d.]+)(?:,-?[\d.]+)?(?:;|$)`)
	// labelled matches a position with the label of its pin.
	labelled = regexp.MustCompile(`^(?:loc:)?(.*?)\s*(?:\(.*)?$`)
)

// positionIn returns the part of an address that should be its latitude and longitude, or "".
func positionIn(text string) string {
	if !strings.Contains(text, "://") && !strings.HasPrefix(strings.ToLower(text), "geo:") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	// A label can have characters that a query must escape, and without its pin the address would give another place.
	query, err := url.ParseQuery(pinLabel.ReplaceAllString(u.RawQuery, ""))
	if err != nil {
		return ""
	}
	if query.Has("mlat") {
		return query.Get("mlat") + "," + query.Get("mlon")
	}
	if u.Scheme == "geo" {
		return positionInGeo(u.Opaque, query)
	}
	if host := knownHost.FindStringSubmatch(strings.ToLower(u.Host)); host != nil {
		return positionInKnownMap(u.Path, query, host[1] == "apple")
	}
	if centre := osmCentre.FindStringSubmatch(u.Fragment); centre != nil && !osmPlace.MatchString(u.Path) && onlyView(query) {
		return centre[1] + "," + centre[2]
	}
	return ""
}

func positionInGeo(position string, query url.Values) string {
	if query.Has("q") {
		return withoutLabel(query.Get("q"))
	}
	position, _ = url.PathUnescape(position) // "" if it is malformed
	if found := geoPosition.FindStringSubmatch(position); found != nil {
		return found[1]
	}
	return ""
}

func positionInKnownMap(path string, query url.Values, apple bool) string {
	pins := googlePin.FindAllStringSubmatch(path+query.Get("data"), 2)
	isRoute := route.MatchString(path) || query.Has("daddr")
	switch {
	case isRoute || len(pins) > 1:
		return ""
	case len(pins) == 1:
		return pins[0][1] + "," + pins[0][2]
	}
	if place := googlePlace.FindStringSubmatch(path); place != nil {
		return strings.ReplaceAll(place[1], "+", " ")
	}
	for _, name := range []string{"coordinate", "q", "query"} {
		pin := withoutLabel(query.Get(name))
		_, isPosition := parsePair(plainSigns.Replace(pin))
		// For Apple, a name beside ll is the label of a pin there.
		if isPosition && strings.Contains(pin, ",") || pin != "" && !apple {
			return pin
		}
	}
	if !apple && (!onlyView(query) || strings.Contains(path, "/place/")) { // it may name a place by its number
		return ""
	}
	if centre := googleCentre.FindStringSubmatch(path); centre != nil {
		return centre[1]
	}
	return query.Get("ll")
}

// viewParameters are those that place no pin.
var viewParameters = []string{"ll", "z", "zoom", "t", "spn", "hl", "gl", "layers", "entry", "g_ep", "authuser"}

// onlyView reports whether a query is known to leave the map without a pin.
func onlyView(query url.Values) bool {
	for name := range query {
		if !slices.Contains(viewParameters, name) {
			return false
		}
	}
	return true
}

func withoutLabel(pin string) string {
	if found := labelled.FindStringSubmatch(pin); found != nil {
		return found[1]
	}
	return pin
}
