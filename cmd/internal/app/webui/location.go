package webui

import (
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (k *call) sendLocation() error {
	at, ok := refs.Coordinates(k.args.Get("location"))
	if !ok {
		return problem("Enter a latitude and a longitude, such as {example}", "example", "52.5163, 13.3777")
	}
	_, err := k.svc.Send(k.ctx, sessionapi.SendRequest{To: []string{k.args.Get("peer")}, Location: at})
	if err == nil {
		k.sent()
	}
	return err
}

// Coordinates returns the latitude and longitude of a location, and "" for any other span.
func (s span) Coordinates() string {
	if at, ok := strings.CutPrefix(string(s.App), "geo:"); ok {
		return at
	}
	return ""
}

// WebMap returns the address of a location on the web, for systems without a map.
func (s span) WebMap() string {
	latitude, longitude, _ := strings.Cut(s.Coordinates(), ",")
	return "https://www.openstreetmap.org/?mlat=" + latitude + "&mlon=" + longitude + "&zoom=16"
}

// isLocation reports whether a text is only a location.
func isLocation(text string) bool {
	return strings.HasPrefix(text, "geo:") && geoLink.FindString(text) == text && geoAddress(text) != ""
}
