package refs

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

// pairPatterns returns the expressions for two angles, with their hemispheres behind them or before them. An angle has a sign,
// degrees, and optionally minutes and seconds.
func pairPatterns(number, separator string) []*regexp.Regexp {
	angle := `([-+])?(` + number + `)(?:\s*°(?:\s*(` + number + `)\s*'(?:\s*(` + number + `)\s*")?)?)?`
	behind, before := `()`+angle+`(?:\s*([NSEW]))?`, `([NSEW])\s*`+angle+`()`
	return []*regexp.Regexp{
		regexp.MustCompile(`^` + behind + separator + behind + `$`),
		regexp.MustCompile(`^` + before + separator + before + `$`),
	}
}

var (
	// With decimal commas, the numbers need another separator, or a space after theirs.
	pairs = append(pairPatterns(`\d{1,3}(?:\.\d{1,20})?`, `(?:\s*[,;/]\s*|\s+)`),
		pairPatterns(`\d{1,3}(?:,\d{1,20})?`, `(?:\s*[;/]\s*|,?\s+)`)...)
	plainSigns = strings.NewReplacer("−", "-", "–", "-", "º", "°", "˚", "°", "′", "'", "’", "'", "″", `"`, "”", `"`, "''", `"`,
		"\u00a0", " ", "\u202f", " ", "，", ",")
)

// Coordinates reads a latitude and a longitude as people and maps write them, also in a geo: link or a map's address. It
// returns them as a geo: link has them (RFC 5870), rounded to six decimals, which is about 10 cm.
func Coordinates(text string) (canonical string, ok bool) {
	text = strings.Trim(plainSigns.Replace(text), " \t\r\n()[]<>")
	if IsAddress(text) {
		text = plainSigns.Replace(positionIn(text))
	}
	return parsePair(text)
}

// parsePair is Coordinates for two angles with plain signs.
func parsePair(text string) (canonical string, ok bool) {
	text = strings.TrimSpace(text)
	if strings.Count(text, "°") == 1 {
		return "", false // one angle with minutes
	}
	for _, pair := range pairs {
		found := pair.FindStringSubmatch(strings.ToUpper(text))
		if found == nil {
			continue
		}
		latitude, first, okFirst := angleOf(found[1:7])
		longitude, second, okSecond := angleOf(found[7:])
		if first == eastWest && second == northSouth {
			latitude, longitude = longitude, latitude
		} else if first == eastWest || second == northSouth {
			return "", false
		}
		if !okFirst || !okSecond || math.Abs(latitude) > 90 || math.Abs(longitude) > 180 {
			return "", false
		}
		return formatDegrees(latitude) + "," + formatDegrees(longitude), true
	}
	return "", false
}

// An axis is what the letter of a hemisphere says about an angle. Without a letter it is zero.
type axis int

const (
	northSouth axis = iota + 1
	eastWest
)

var axes = map[string]axis{"N": northSouth, "S": northSouth, "E": eastWest, "W": eastWest}

// angleOf converts the six groups of an angle in pairPatterns.
func angleOf(parts []string) (degrees float64, along axis, ok bool) {
	hemisphere, sign := parts[0]+parts[5], parts[1]
	if hemisphere != "" && sign != "" {
		return 0, 0, false
	}
	for i, unit := range []float64{1, 60, 3600} {
		value, _ := strconv.ParseFloat(strings.Replace(parts[2+i], ",", ".", 1), 64) // 0 if it is absent
		if i > 0 && value >= 60 {
			return 0, 0, false
		}
		degrees += value / unit
	}
	if sign == "-" || hemisphere == "S" || hemisphere == "W" {
		degrees = -degrees
	}
	return degrees, axes[hemisphere], true
}

func formatDegrees(x float64) string { return strconv.FormatFloat(math.Round(x*1e6)/1e6, 'f', -1, 64) }
