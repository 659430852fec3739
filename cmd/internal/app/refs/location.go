package refs

import (
	"math"
	"regexp"
	"strconv"
)

const degreesPattern = `\s*([-+]?\d{1,3}(?:\.\d{1,20})?)\s*`

var coordinates = regexp.MustCompile(`^` + degreesPattern + `,` + degreesPattern + `$`)

// Coordinates reads a latitude and a longitude in decimal degrees, separated by a comma. It returns them as a geo: link
// has them (RFC 5870), rounded to six decimals, which is about 10 cm.
func Coordinates(text string) (canonical string, ok bool) {
	found := coordinates.FindStringSubmatch(text)
	if found == nil {
		return "", false
	}
	latitude, _ := strconv.ParseFloat(found[1], 64) // the pattern admits only numbers
	longitude, _ := strconv.ParseFloat(found[2], 64)
	if math.Abs(latitude) > 90 || math.Abs(longitude) > 180 {
		return "", false
	}
	return formatDegrees(latitude) + "," + formatDegrees(longitude), true
}

func formatDegrees(x float64) string { return strconv.FormatFloat(math.Round(x*1e6)/1e6, 'f', -1, 64) }
