package opus

import (
	"bytes"
	"math"
	"slices"
	"testing"
)

func TestPaddingGivesOneSizeAndKeepsTheSound(t *testing.T) {
	frame := make([]float32, CallFrames*FrameSize)
	for i := range frame {
		frame[i] = float32(math.Sin(float64(i)/20)) / 2
	}
	speech, err := NewCallEncoder().Encode(frame)
	if err != nil {
		t.Fatal(err)
	}
	packets := [][]byte{speech}
	for size := 1; size <= CallPacketSize; size++ {
		packets = append(packets, append([]byte{0xf8}, bytes.Repeat([]byte{0x55}, size-1)...))
	}
	for _, packet := range packets {
		padded := Pad(packet)
		if len(padded) != CallPacketSize || Duration(padded) != Duration(packet) {
			t.Fatalf("%d bytes: got %d bytes for %v, want %d for %v", len(packet), len(padded), Duration(padded),
				CallPacketSize, Duration(packet))
		}
		if got := Unpad(padded); !bytes.Equal(got, Unpad(packet)) {
			t.Errorf("%d bytes: got %x after Unpad, want %x", len(packet), got, packet)
		}
	}
	want, errBare := NewDecoder().Decode(speech)
	got, errPadded := NewDecoder().Decode(Pad(speech))
	if errBare != nil || errPadded != nil || !slices.Equal(got, want) {
		t.Errorf("the padded packet sounds different: %v, %v", errBare, errPadded)
	}
}

func FuzzPadding(f *testing.F) {
	f.Add([]byte{0xf8, 0xff, 0xfe})
	f.Add([]byte{0xfb, 0xc2, 0xff, 1, 1})
	f.Fuzz(func(t *testing.T, packet []byte) {
		before := bytes.Clone(packet)
		if d := Duration(packet); d > 0 && Duration(Unpad(Pad(packet))) != d {
			t.Errorf("the duration %v has changed", d)
		}
		Unpad(packet)
		if !bytes.Equal(packet, before) {
			t.Error("the argument was changed")
		}
	})
}
