package webui

import (
	"fmt"
	"html/template"
	"strings"

	"rsc.io/qr"
)

// icon returns a symbol of the sprite in index.html. Its name is always a constant.
func icon(name string) template.HTML {
	return template.HTML(`<svg class="i" aria-hidden="true"><use href="#i-` + template.HTMLEscapeString(name) + `"/></svg>`)
}

// drawing is the path of a square SVG image.
type drawing struct {
	Size int
	Path string
}

// qrPath draws text as a QR code with its quiet zone.
func qrPath(text string) (drawing, error) {
	code, err := qr.Encode(text, qr.L)
	if err != nil {
		return drawing{}, err
	}
	const margin = 4
	var path strings.Builder
	for y := range code.Size {
		for x := range code.Size {
			if code.Black(x, y) {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x+margin, y+margin)
			}
		}
	}
	return drawing{code.Size + 2*margin, path.String()}, nil
}

// wavePath draws a waveform as 40 bars in a box of 160 by 28.
func wavePath(levels []byte) string {
	var path strings.Builder
	for i := 0; i < 40 && len(levels) > 0; i++ {
		half := 12 * float64(levels[i*len(levels)/40]) / 255
		fmt.Fprintf(&path, "M%d %.1fv%.1f", 4*i+2, 14-half, 2*half+0.1)
	}
	return path.String()
}
