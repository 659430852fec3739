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

// Way is how a terminal shows pictures.
type Way string

// The ways, the best last.
const (
	Off    Way = "off"
	Blocks Way = "blocks" // half blocks in colour, on every terminal that has colours
	Sixel  Way = "sixel"
	Kitty  Way = "kitty"
)

// Ways are the names of all ways.
func Ways() []string { return []string{string(Off), string(Blocks), string(Sixel), string(Kitty)} }

// Screen is a terminal as far as pictures go. The zero Screen shows none.
type Screen struct {
	Way  Way
	Cell image.Point // pixels of a cell; zero: as usual
	Deep bool        // it has 16 million colours, not 256
}

// usualCell is the size of a cell in pixels where a terminal does not say it.
var usualCell = image.Pt(8, 16)

// MaxSmall is how many pixels a picture may have that came inside of a message or a profile.
const MaxSmall = 1 << 20

// Paint returns what draws a picture into at most box cells, indented by two, and ends its last line; "" if
// the screen shows none or it cannot be read. most is as in media.Shown.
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

// colour returns what selects a colour: 38 for characters, 48 for what is behind them.
func (s Screen) colour(what int, c color.RGBA) string {
	if s.Deep {
		return fmt.Sprintf("%d;2;%d;%d;%d", what, c.R, c.G, c.B)
	}
	return fmt.Sprintf("%d;5;%d", what, ansi.Convert256(c))
}

// fit returns the largest size of the shape of a picture that is in a box, and not larger than the picture.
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
