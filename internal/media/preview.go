package media

import (
	"bytes"
	"image"
	_ "image/gif" // kinds that Preview reads
	"image/jpeg"
	_ "image/png"

	"golang.org/x/image/draw"
	_ "golang.org/x/image/webp"

	"github.com/starling-swarm/starling/internal/fault"
)

const (
	// MaxPixels bounds what is decoded for a preview: a larger picture has none.
	MaxPixels = 25_000_000
	// MaxPreview is the size of the largest preview in bytes.
	MaxPreview = 8 << 10
)

// Preview returns how large a picture is as it is shown, in pixels, and a small JPEG of it. A picture that is
// too large to decode has no preview, and one that cannot be read no size either.
func Preview(b []byte) (width, height int, small []byte) {
	c, up, ok := sizeOf(b)
	if !ok {
		return 0, 0, nil
	}
	width, height = c.X, c.Y
	if up >= 5 {
		width, height = height, width
	}
	if c.X*c.Y > MaxPixels {
		return width, height, nil
	}
	img, _, err := image.Decode(bytes.NewReader(b))
	if err != nil {
		return width, height, nil
	}
	for side := 192; side >= 24; side /= 2 {
		var out bytes.Buffer
		if jpeg.Encode(&out, turned(scaled(img, side), up), &jpeg.Options{Quality: 60}) == nil &&
			out.Len() <= MaxPreview {
			return width, height, out.Bytes()
		}
	}
	return width, height, nil
}

// Shown returns a picture as it is to be seen, upright and on white, scaled down until its longer side has at
// most side pixels. One with more than most pixels is not decoded: those inside of messages come from
// anybody, and a few bytes can claim millions. Errors: Invalid.
func Shown(b []byte, side, most int) (*image.RGBA, error) {
	size, up, ok := sizeOf(b)
	if !ok {
		return nil, fault.New(fault.Invalid, "show picture", "not a JPEG, PNG, GIF or WebP file")
	}
	if size.X*size.Y > most {
		return nil, fault.New(fault.Invalid, "show picture", "it has %d x %d pixels, want at most %d in all",
			size.X, size.Y, most)
	}
	img, _, err := image.Decode(bytes.NewReader(b))
	if err != nil {
		return nil, fault.New(fault.Invalid, "show picture", "it is damaged")
	}
	return turned(scaled(img, side), up), nil
}

// sizeOf returns how many pixels a picture has as it is stored, at most 1<<30 on a side, and which side is
// up.
func sizeOf(b []byte) (size image.Point, up uint16, ok bool) {
	c, _, err := image.DecodeConfig(bytes.NewReader(b))
	if err != nil || c.Width <= 0 || c.Height <= 0 || max(c.Width, c.Height) > 1<<30 {
		return size, 0, false
	}
	s := stripper{in: b}
	switch kindOf(b) {
	case "image/jpeg":
		s.jpeg()
	case "image/png":
		s.png()
	case "image/webp":
		s.webp()
	}
	return image.Pt(c.Width, c.Height), s.up, true
}

// scaled returns a picture whose longer side has at most so many pixels, on white.
func scaled(img image.Image, side int) *image.RGBA {
	w, h := img.Bounds().Dx(), img.Bounds().Dy()
	if long := max(w, h); long > side {
		w, h = max(1, w*side/long), max(1, h*side/long)
	}
	out := image.NewRGBA(image.Rect(0, 0, w, h))
	draw.Draw(out, out.Bounds(), image.White, image.Point{}, draw.Src)
	draw.ApproxBiLinear.Scale(out, out.Bounds(), img, img.Bounds(), draw.Over, nil)
	return out
}

// turned returns a picture as an orientation of EXIF wants it to be shown.
func turned(in *image.RGBA, up uint16) *image.RGBA {
	if up <= 1 {
		return in
	}
	w, h := in.Rect.Dx(), in.Rect.Dy()
	out := image.NewRGBA(image.Rect(0, 0, w, h))
	if up >= 5 {
		out = image.NewRGBA(image.Rect(0, 0, h, w))
	}
	for y := range h {
		for x := range w {
			to := map[uint16]image.Point{2: {w - 1 - x, y}, 3: {w - 1 - x, h - 1 - y}, 4: {x, h - 1 - y}, 5: {y, x},
				6: {h - 1 - y, x}, 7: {h - 1 - y, w - 1 - x}, 8: {y, w - 1 - x}}[up]
			out.SetRGBA(to.X, to.Y, in.RGBAAt(x, y))
		}
	}
	return out
}
