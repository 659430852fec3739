package media

import (
	"bytes"
	"image"
	"image/color"
	_ "image/gif" // kinds that Preview reads
	"image/jpeg"
	_ "image/png"

	_ "golang.org/x/image/bmp"
	"golang.org/x/image/draw"
	_ "golang.org/x/image/webp"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

const (
	// MaxPixels limits the pictures that the user chose. Decoding one is also limited to maxDecoded bytes.
	MaxPixels = 210_000_000
	// MaxPreview is the size of the largest preview in bytes.
	MaxPreview = 8 << 10

	// previewSide is the length of a preview's longer side in pixels, unless it has to be smaller.
	previewSide = 192
	// maxDecoded admits a JPEG of 200 megapixels, or a progressive JPEG or a PNG of 50.
	maxDecoded = 384 << 20
	// maxScanned limits the pixels of all scans of a JPEG. It admits 40 scans of 50 megapixels; encoders write about 10.
	maxScanned = 2_000_000_000
	// maxScans limits the scans of a JPEG of any size. A narrow one costs more than its pixels, because the decoder pads it.
	maxScans = 256
	// maxSide limits width and height in pixels, because decoders hold further copies of a row.
	maxSide = 1<<16 - 1
	// worstJPEGCost is the result of jpegCost for a progressive picture in CMYK.
	worstJPEGCost = 24
)

// Preview returns a picture's size in pixels as it is shown, and a small JPEG of it. A picture with more than
// most pixels has no preview, and one that cannot be read has no size either.
func Preview(b []byte, most int) (width, height int, small []byte) {
	p, ok := inspect(b)
	if !ok {
		return 0, 0, nil
	}
	width, height = p.size.X, p.size.Y
	if p.orientation >= 5 {
		width, height = height, width
	}
	img, err := p.decode(previewSide, most)
	if err != nil {
		return width, height, nil
	}
	return width, height, encodeWithin(img, MaxPreview)
}

// Shrink returns a preview with at most size bytes: the given one if it fits, or else a smaller copy. It returns nil if
// there is none. The preview may be untrusted.
func Shrink(preview []byte, size int) []byte {
	if len(preview) <= size {
		return preview
	}
	img, err := Shown(preview, previewSide, 1<<20)
	if err != nil {
		return nil
	}
	return encodeWithin(img, size)
}

// encodeWithin returns the largest JPEG of img with at most size bytes, or nil.
func encodeWithin(img image.Image, size int) []byte {
	for side := previewSide; side >= previewSide/8; side = side * 5 / 6 {
		var out bytes.Buffer
		err := jpeg.Encode(&out, scaled(img, side, draw.BiLinear), &jpeg.Options{Quality: 60})
		if err == nil && out.Len() <= size {
			return out.Bytes()
		}
	}
	return nil
}

// Shown returns a picture upright and on white, scaled down until its longer side has at most side pixels. It
// does not decode a picture with more than most pixels: a few bytes from anybody can claim millions.
// Errors: Invalid.
func Shown(b []byte, side, most int) (*image.RGBA, error) {
	p, ok := inspect(b)
	if !ok {
		return nil, fault.New(fault.Invalid, "show picture", "not a JPEG, PNG, GIF, WebP or BMP file").
			Because(reason.BadPicture)
	}
	return p.decode(side, most)
}

// A picture is an encoded picture with the contents of its headers.
type picture struct {
	data        []byte
	size        image.Point // as stored
	orientation uint16
	pixels      int64   // that the decoder produces
	cost        float64 // bytes of memory for each of them
	scans       int64   // JPEG: an upper bound of the decoder's passes over them
}

func inspect(b []byte) (p picture, ok bool) {
	s := stripper{in: b, out: make([]byte, 0, len(b)+1024)}
	stripped := s.strip() // which repairs what the decoders would refuse
	if stripped {
		b = s.out
	}
	c, format, err := image.DecodeConfig(bytes.NewReader(b))
	p = picture{data: b, size: image.Pt(c.Width, c.Height), orientation: s.look.orientation, cost: 4}
	if err == nil && format == "webp" {
		p.data = firstFrame(b)
		c, _, err = image.DecodeConfig(bytes.NewReader(p.data))
	}
	if err != nil || c.Width <= 0 || c.Height <= 0 || max(c.Width, c.Height) > 1<<30 {
		return p, false
	}
	p.pixels = int64(c.Width) * int64(c.Height)
	switch {
	case format == "jpeg":
		p.cost = worstJPEGCost // the decoder may find another frame in a malformed file
		if stripped {
			p.cost = jpegCost(s.frame, s.progressive)
		}
		p.scans = int64(bytes.Count(p.data, []byte{0xff, sos}))
	case c.ColorModel == color.RGBA64Model || c.ColorModel == color.NRGBA64Model:
		p.cost = 8
	}
	if format == "png" && has(b, 28, "\x01") { // interlaced: each pass is decoded separately
		p.cost *= 2
	}
	return p, true
}

// jpegCost returns the bytes of memory that the decoder needs for each pixel of a frame.
func jpegCost(frame []byte, progressive bool) float64 {
	var samples, densest float64
	for i := 7; i < len(frame); i += 3 {
		n := float64(frame[i]>>4) * float64(frame[i]&15)
		samples, densest = samples+n, max(densest, n)
	}
	cost := max(samples, 1) / max(densest, 1)
	if progressive { // all coefficients are held as 32-bit numbers
		cost *= 5
	}
	if len(frame) != 9 && (len(frame) != 15 || frame[6] == 'R') { // CMYK and RGB are converted
		cost += 4
	}
	return cost
}

func (p picture) decode(side, most int) (*image.RGBA, error) {
	if p.pixels > int64(most) || float64(p.pixels)*p.cost > maxDecoded {
		return nil, fault.New(fault.Invalid, "show picture", "it has %d x %d pixels, want at most %d in all",
			p.size.X, p.size.Y, min(most, int(maxDecoded/p.cost))).Because(reason.BadPicture)
	}
	if max(p.size.X, p.size.Y) > maxSide {
		return nil, fault.New(fault.Invalid, "show picture", "it has %d x %d pixels, want at most %d on each side",
			p.size.X, p.size.Y, maxSide).Because(reason.BadPicture)
	}
	if scans := min(maxScanned/p.pixels, maxScans); p.scans > scans {
		return nil, fault.New(fault.Invalid, "show picture", "it has %d scans, want at most %d at its size",
			p.scans, scans).Because(reason.BadPicture)
	}
	img, _, err := image.Decode(bytes.NewReader(p.data))
	if err != nil {
		return nil, fault.New(fault.Invalid, "show picture", "it is damaged").Because(reason.BadPicture)
	}
	// The exact filter would read every pixel of a photo, and the fast one alone would alias.
	return turned(scaled(scaled(img, max(side, 768), draw.ApproxBiLinear), side, draw.BiLinear), p.orientation), nil
}

// scaled returns a picture on white, whose longer side has at most side pixels.
func scaled(img image.Image, side int, filter draw.Scaler) *image.RGBA {
	w, h := img.Bounds().Dx(), img.Bounds().Dy()
	if long := max(w, h); long > side {
		w, h = max(1, w*side/long), max(1, h*side/long)
	}
	out := image.NewRGBA(image.Rect(0, 0, w, h))
	draw.Draw(out, out.Bounds(), image.White, image.Point{}, draw.Src)
	filter.Scale(out, out.Bounds(), img, img.Bounds(), draw.Over, nil)
	return out
}

// turned applies an EXIF orientation.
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
