package refs

import "testing"

func TestCoordinatesAreValidatedAndRounded(t *testing.T) {
	for typed, want := range map[string]string{
		"52.52,13.405": "52.52,13.405", " -33.8567844 , +151.2152967 ": "-33.856784,151.215297", "90,-180": "90,-180",
		"0.000001,0": "0.000001,0",
		"90.1,0":     "", "0,180.1": "", "52,52,13,4": "", "52.52": "", "NaN,0": "", "1e1,0": "", "": "", "1,2?q=x": "",
	} {
		if got, ok := Coordinates(typed); got != want || ok != (want != "") {
			t.Errorf("%q: got %q, %v, want %q", typed, got, ok, want)
		}
	}
}
