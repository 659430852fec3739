package picture

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"image"
	"image/color"
	"image/png"
	"regexp"
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi/sixel"
)

// flag is red above and blue below.
func flag(t *testing.T, width, height int) []byte {
	t.Helper()
	img := image.NewRGBA(image.Rect(0, 0, width, height))
	for i := range width * height {
		c := color.RGBA{255, 0, 0, 255}
		if i/width >= height/2 {
			c = color.RGBA{0, 0, 255, 255}
		}
		img.SetRGBA(i%width, i/width, c)
	}
	var b bytes.Buffer
	if err := png.Encode(&b, img); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func isRed(c color.Color) bool { r, _, b, _ := c.RGBA(); return r > 0xe000 && b < 0x2000 }

func TestPicturesAreSeenAsTheyAre(t *testing.T) {
	in := flag(t, 400, 200)
	box := image.Pt(10, 10)
	see := func(way Way, got image.Image, err error, width, height int) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", way, err)
		}
		if got.Bounds().Dx() != width || got.Bounds().Dy() != height ||
			!isRed(got.At(width/2, 1)) || isRed(got.At(width/2, height-2)) {
			t.Errorf("%s: got %v, want %d x %d pixels, red above", way, got.Bounds(), width, height)
		}
	}
	painted := Screen{Way: Sixel}.Paint(in, box, MaxSmall)
	_, data, _ := strings.Cut(strings.TrimSuffix(painted, "\x1b\\\n"), "q")
	img, err := new(sixel.Decoder).Decode(strings.NewReader(data))
	see(Sixel, img, err, 80, 40)

	painted = Screen{Way: Kitty, Cell: image.Pt(10, 20)}.Paint(in, box, MaxSmall)
	data = ""
	for _, part := range regexp.MustCompile(`\x1b_G[^;]*;([^\x1b]*)\x1b\\`).FindAllStringSubmatch(painted, -1) {
		data += part[1]
	}
	img, err = png.Decode(base64.NewDecoder(base64.StdEncoding, strings.NewReader(data)))
	see(Kitty, img, err, 100, 50)
	if !strings.Contains(painted, "c=10") || !strings.Contains(painted, "r=3") {
		t.Errorf("kitty: got %.80q, want 10 columns and 3 lines", painted)
	}

	lines := strings.Split(Screen{Way: Blocks, Deep: true}.Paint(in, box, MaxSmall), "\n")
	if len(lines) != 4 || !strings.HasPrefix(lines[0], "  \x1b[38;2;255;0;0;48;2;255;0;0m▀▀▀▀▀▀▀▀▀▀\x1b[0m") ||
		strings.Contains(lines[2], "38;2;255") {
		t.Errorf("got %q, want 3 lines of 10 cells, red above", lines)
	}
	if got := (Screen{Way: Blocks}).Paint(in, box, MaxSmall); strings.Count(got, "\n") != 3 ||
		!strings.HasPrefix(got, "  \x1b[38;5;") {
		t.Errorf("got %q, want 3 lines in one of 256 colours", got)
	}
}

func TestInvalidPicturesAreNotDrawn(t *testing.T) {
	bomb := flag(t, 8, 8)
	binary.BigEndian.PutUint32(bomb[16:], 20_000)
	binary.BigEndian.PutUint32(bomb[20:], 20_000)
	binary.BigEndian.PutUint32(bomb[29:], crc32.ChecksumIEEE(bomb[12:29]))
	for name, b := range map[string][]byte{"none": nil, "text": []byte("\x1b]0;owned\a"),
		"20,000 x 20,000": bomb,
		"cut":             flag(t, 64, 64)[:60]} {
		for _, way := range []Way{Off, Blocks, Sixel, Kitty} {
			if got := (Screen{Way: way}).Paint(b, image.Pt(8, 8), MaxSmall); got != "" {
				t.Errorf("%s, %s: got %q, want nothing", name, way, got)
			}
		}
	}
	if got := (Screen{}).Paint(flag(t, 8, 8), image.Pt(8, 8), MaxSmall); got != "" {
		t.Errorf("no terminal: got %q, want nothing", got)
	}
	for _, box := range []image.Point{{}, {-4, -3}} {
		(Screen{Way: Sixel}).Paint(flag(t, 8, 8), box, MaxSmall) // a window of no size
	}
}

func TestTerminalCapabilitiesAreDetected(t *testing.T) {
	for _, tc := range []struct {
		name, answer string
		env          map[string]string
		want         Screen
	}{
		{"kitty", "\x1b_Gi=31;OK\x1b\\\x1b[6;20;10t\x1b[?62;c", nil, Screen{Way: Kitty, Cell: image.Pt(10, 20)}},
		{"foot", "\x1b[6;18;9t\x1b[?62;4;22c", map[string]string{"COLORTERM": "truecolor"},
			Screen{Way: Sixel, Cell: image.Pt(9, 18), Deep: true}},
		{"class 4 is no sixel", "\x1b[?4;6c", nil, Screen{Way: Blocks}},
		{"absurd cells", "\x1b[6;999;0t\x1b[?1;2c", nil, Screen{Way: Blocks}},
		{"tmux in kitty",
			"\x1b[?1;2;4c", map[string]string{"TMUX": "1", "KITTY_WINDOW_ID": "1"}, Screen{Way: Sixel}},
		{"silent kitty", "", map[string]string{"KITTY_WINDOW_ID": "1"}, Screen{Way: Kitty}},
		{"silent", "", nil, Screen{Way: Blocks}},
	} {
		if got := read(tc.answer, func(name string) string { return tc.env[name] }); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}
