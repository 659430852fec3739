package picture

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"github.com/charmbracelet/x/ansi/kitty"
	"github.com/charmbracelet/x/ansi/sixel"
	"golang.org/x/image/draw"

	"github.com/starling-swarm/starling/internal/media"
)

// Way is a method of showing pictures.
type Way string

// The methods, from worst to best.
const (
	Off    Way = "off"
	Blocks Way = "blocks" // coloured half blocks; works on any colour terminal
	Sixel  Way = "sixel"
	Kitty  Way = "kitty"
)

// Ways returns the names of all methods.
func Ways() []string { return []string{string(Off), string(Blocks), string(Sixel), string(Kitty)} }

// Screen describes a terminal's support for pictures. The zero Screen shows none.
type Screen struct {
	Way  Way
	Cell image.Point // cell size in pixels; zero: the default
	Deep bool        // supports 24-bit colour
}

// usualCell is the default cell size in pixels.
var usualCell = image.Pt(8, 16)

// MaxSmall is the pixel limit of a picture embedded in a message or a profile.
const MaxSmall = 1 << 20

// Paint returns the escape sequences that draw a picture within box cells, indented by two and followed by a
// line break. It returns "" if the screen shows no pictures or b cannot be decoded. most is as for
// media.Shown.
func (s Screen) Paint(b []byte, box image.Point, most int) string {
	if s.Way == "" || s.Way == Off {
		return ""
	}
	cell := s.Cell
	if cell.X <= 0 || cell.Y <= 0 {
		cell = usualCell
	}
	img, err := media.Shown(b, max(box.X*cell.X, box.Y*cell.Y), most)
	if err != nil {
		return ""
	}
	if s.Way == Blocks {
		return "  " + strings.Join(s.lines(img, box), "\n  ") + "\n"
	}
	size := fit(img.Rect.Size(), image.Pt(box.X*cell.X, box.Y*cell.Y))
	img = scaled(img, size)
	var out bytes.Buffer
	if s.Way == Sixel {
		if err := new(sixel.Encoder).Encode(&out, img); err != nil {
			return ""
		}
		return "  " + ansi.SixelGraphics(0, 1, 0, out.Bytes()) + "\n"
	}
	err = kitty.EncodeGraphics(&out, img, &kitty.Options{Action: kitty.TransmitAndPut,
		Transmission: kitty.Direct, Quiet: 2, Format: kitty.PNG,
		Columns: (size.X + cell.X - 1) / cell.X, Rows: (size.Y + cell.Y - 1) / cell.Y, Chunk: true})
	if err != nil {
		return ""
	}
	return "  " + out.String() + "\n"
}

// lines draws two pixels in each cell: the upper one as the colour of a half block, the lower one behind it.
func (s Screen) lines(img *image.RGBA, box image.Point) (out []string) {
	img = scaled(img, fit(img.Rect.Size(), image.Pt(box.X, 2*box.Y)))
	for y := 0; y < img.Rect.Dy(); y += 2 {
		var line strings.Builder
		last := ""
		for x := range img.Rect.Dx() {
			colours := s.colour(38, img.RGBAAt(x, y)) + ";49"
			if y+1 < img.Rect.Dy() {
				colours = s.colour(38, img.RGBAAt(x, y)) + ";" + s.colour(48, img.RGBAAt(x, y+1))
			}
			if colours != last {
				line.WriteString("\x1b[" + colours + "m")
			}
			last = colours
			line.WriteString("▀")
		}
		out = append(out, line.String()+"\x1b[0m")
	}
	return out
}

// colour returns the sequence that selects a colour: 38 for the foreground, 48 for the background.
func (s Screen) colour(what int, c color.RGBA) string {
	if s.Deep {
		return fmt.Sprintf("%d;2;%d;%d;%d", what, c.R, c.G, c.B)
	}
	return fmt.Sprintf("%d;5;%d", what, ansi.Convert256(c))
}

// fit scales a size down to fit in a box, keeping its aspect ratio.
func fit(size, box image.Point) image.Point {
	if size.X > box.X {
		size = image.Pt(box.X, size.Y*box.X/size.X)
	}
	if size.Y > box.Y {
		size = image.Pt(size.X*box.Y/size.Y, box.Y)
	}
	return image.Pt(max(1, size.X), max(1, size.Y))
}

func scaled(img *image.RGBA, size image.Point) *image.RGBA {
	if size == img.Rect.Size() {
		return img
	}
	out := image.NewRGBA(image.Rectangle{Max: size})
	draw.ApproxBiLinear.Scale(out, out.Rect, img, img.Rect, draw.Src, nil)
	return out
}
