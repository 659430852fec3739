package webui

import (
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// span formats a timer's duration in its largest whole unit.
func (w wording) span(d time.Duration) string {
	for _, u := range []struct {
		id   string
		size time.Duration
	}{{msg("{count} weeks"), 7 * 24 * time.Hour}, {msg("{count} days"), 24 * time.Hour},
		{msg("{count} hours"), time.Hour}, {msg("{count} minutes"), time.Minute}} {
		if d%u.size == 0 {
			return w.Text(u.id, "count", int(d/u.size))
		}
	}
	return w.T("{count} seconds", "count", int(d/time.Second))
}

// sizeUnits has the message for each SI prefix.
var sizeUnits = map[string]string{"": msg("{number} B"), "k": msg("{number} kB"), "M": msg("{number} MB"),
	"G": msg("{number} GB"), "T": msg("{number} TB")}

// maxShownSize is the largest size that has a unit. Only a sender's false claim is larger.
const maxShownSize = 999e12

// A digits is a formatted number, which needs no isolation in a sentence.
type digits string

// size formats a number of bytes.
func (w wording) size(bytes int64) string {
	value, prefix := humanize.ComputeSI(min(max(float64(bytes), 0), maxShownSize))
	decimals := 0
	if prefix != "" && value < 9.95 {
		decimals = 1
	}
	number := strings.Replace(strconv.FormatFloat(value, 'f', decimals, 64), ".", w.T(".#the decimal separator"), 1)
	return w.Text(sizeUnits[prefix], "number", digits(number))
}

// clockLength formats the length of a recording or a call.
func clockLength(d time.Duration) string {
	if d >= time.Hour {
		return fmt.Sprintf("%d:%02d:%02d", d/time.Hour, d/time.Minute%60, d/time.Second%60)
	}
	return fmt.Sprintf("%d:%02d", d/time.Minute, d/time.Second%60)
}

// functions returns the functions of the templates that depend on the language.
func (w wording) functions() template.FuncMap {
	inSentence := func(text string) template.HTML { return template.HTML(template.HTMLEscapeString(text)) }
	return template.FuncMap{
		"T":     w.HTML,
		"span":  w.span,
		"bytes": func(n int64) template.HTML { return inSentence(w.size(n)) },
		"size":  func(n uint64) template.HTML { return inSentence(w.size(int64(n))) },
	}
}
