package webui

import (
	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/qrcode"

	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/text/input"
)

// Limits of a camera's frame.
const (
	maxFrameBytes = 2 << 20
	maxFrameSide  = 1280
)

// scan looks for a QR code in an uploaded frame of the camera, and sends its text to the page. Most browsers
// have no decoder of their own.
func (k *call) scan(from *uploads) error {
	f, err := from.Open("")
	if err != nil {
		return err
	}
	b, err := input.ReadAll(f, f.Size, maxFrameBytes)
	if err != nil {
		return err
	}
	frame, err := media.Shown(b, maxFrameSide, maxFrameSide*maxFrameSide)
	if err != nil {
		return err
	}
	// A dark terminal can show a code with its colours inverted.
	plain := gozxing.NewLuminanceSourceFromImage(frame)
	for _, source := range []gozxing.LuminanceSource{plain, plain.Invert()} {
		bitmap, err := gozxing.NewBinaryBitmap(gozxing.NewHybridBinarizer(source))
		if err != nil {
			return err
		}
		if code, err := qrcode.NewQRCodeReader().Decode(bitmap, nil); err == nil {
			k.tab.post(func() { k.tab.command("scanned", code.GetText()) })
			break
		}
	}
	return nil
}
