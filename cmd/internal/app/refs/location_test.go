package refs

import "testing"

func TestCoordinatesAreValidatedAndRounded(t *testing.T) {
	for typed, want := range map[string]string{
		"52.52,13.405": "52.52,13.405", " -33.8567844 , +151.2152967 ": "-33.856784,151.215297", "90,-180": "90,-180",
		"0.000001,0": "0.000001,0",
		"48,85 2,29": "48.85,2.29", "48,85; 2,29": "48.85,2.29", "48,85, -2,29": "48.85,-2.29", "48.85 2.29": "48.85,2.29",
		"48.85° N, 2.29° E": "48.85,2.29", "48,85° S 2,29° W": "-48.85,-2.29", "N 48.85 W 2.29": "48.85,-2.29", "2.29E 48.85n": "48.85,2.29",
		`48°51'30.6"N 2°17′24″E`: "48.8585,2.29", "N 48° 51.000' E 2° 17.400'": "48.85,2.29", "(48.85, −2.29)": "48.85,-2.29",
		"geo:48.85,2.29": "48.85,2.29", "GEO:48.85,2.29,30;u=35": "48.85,2.29", "geo:0,0?q=48.85,2.29(Tower)": "48.85,2.29",
		"https://www.google.com/maps/place/T/@48.1,2.1,17z/data=!3d48.85!4d2.29": "48.85,2.29",
		"https://maps.apple.com/?ll=48.85%2C2.29&q=Tower":                        "48.85,2.29",
		"https://www.openstreetmap.org/#map=17/48.85/-2.29":                      "48.85,-2.29",
		"https://yandex.ru/maps/?ll=37.6%2C55.7":                                 "", "https://www.google.com/maps/dir/Paris/Lyon/@47.3,2.4": "", "48° 51": "",
		"geo:0,0?q=Paris": "", "https://maps.app.example/AbC": "", "48 N 2 S": "", "-48 S 2 E": "", "48°61' 2°1'": "",
		"90.1,0": "", "0,180.1": "", "52,52,13,4": "", "52.52": "", "NaN,0": "", "1e1,0": "", "": "", "1,2?q=x": "",
	} {
		if got, ok := Coordinates(typed); got != want || ok != (want != "") {
			t.Errorf("%q: got %q, %v, want %q", typed, got, ok, want)
		}
	}
}

func TestAddressOfAMapGivesItsPinAndNotItsCentre(t *testing.T) {
	const pin = "48.85,2.29"
	for address, want := range map[string]string{
		"https://www.google.com/maps/place/48.85,2.29/@47,3,8z":                          pin,
		"https://www.google.de/maps/search/48.85,+2.29/@47,3,8z?entry=tts":               pin,
		"https://www.google.com/maps/place/48%C2%B051'00.0%22N+2%C2%B017'24.0%22E/@47,3": pin,
		"https://maps.google.com/?q=48.85,2.29&ll=47,3":                                  pin,
		"https://maps.google.com/?ll=47,3&q=loc:48.85,2.29+(Tower)":                      pin,
		"https://www.google.com/maps/search/?api=1&query=48.85%2C2.29":                   pin,
		"maps.apple.com/?q=48.85,2.29&ll=47,3":                                           pin,
		"https://maps.apple.com/place?coordinate=48.85,2.29&name=Tower":                  pin,
		"https://www.openstreetmap.org/?mlon=2.29&mlat=48.85#map=8/47/3":                 pin,
		"https://www.google.com/maps/@48.85,2.29,17z":                                    pin,
		"https://www.google.com/maps/place/Eiffel+Tower/@47,3,8z":                        "",
		"https://maps.google.com/?q=Eiffel+Tower&ll=47,3":                                "",
		"https://maps.google.com/?cid=123&ll=47,3":                                       "",
		"https://maps.apple.com/?daddr=Lyon&ll=47,3":                                     "",
		"https://www.openstreetmap.org/way/5013364#map=8/47/3":                           "",
		"geo:0,0?q=48.85,2.29(100% Cafe; bar)":                                           pin,
		"https://maps.apple.com/?ll=48.85,2.29&q=24/7":                                   pin,
		"https://www.google.com/maps/place/dirty+dick/@47,3/data=!3d48.85!4d2.29":        pin,
		"https://osmand.net/map/?pin=48.85,2.29#map=8/47/3":                              "",
		"https://www.google.com/maps/place//@47,3,8z/data=!1s0x1:0x2":                    "",
		"https://maps.google.com/?ll=47,3&ftid=0x1":                                      "",
		"geo:47,3?q=Eiffel+Tower":                                                        "",
	} {
		if got, _ := Coordinates(address); got != want || !IsAddress(address) {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}
