package callio

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media/opus"
	"github.com/starling-swarm/starling/internal/media/speech"
)

// wavFile returns a file of 16-bit samples. It keeps every step-th sample, and repeats it for each channel.
func wavFile(samples []float32, step, channels int) []byte {
	le := binary.LittleEndian
	b := le.AppendUint16([]byte("RIFF\xff\xff\xff\xffWAVEfmt \x10\x00\x00\x00\x01\x00"), uint16(channels))
	b = le.AppendUint32(le.AppendUint32(b, uint32(opus.Rate/step)), uint32(2*channels*opus.Rate/step))
	b = append(le.AppendUint16(b, uint16(2*channels)), "\x10\x00data\xff\xff\xff\xff"...)
	for i := 0; i < len(samples); i += step {
		for range channels {
			b = le.AppendUint16(b, uint16(int16(samples[i]*32767)))
		}
	}
	return b
}

func ogg(t testing.TB, samples []float32) []byte {
	var b bytes.Buffer
	w, err := opus.NewWriter(&b)
	for frame := range slices.Chunk(samples, opus.FrameSize) {
		if err == nil {
			err = w.WriteFrame(frame)
		}
	}
	if err != nil || w.Close() != nil {
		t.Fatal("write Ogg:", err)
	}
	return b.Bytes()
}

func packetsOf(t *testing.T, in *Input) (all []call.AudioPacket) {
	for next := in.packets(); ; {
		data, _, err := next()
		if err == io.EOF {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, call.AudioPacket{Seq: 65_500 + uint16(len(all)), Data: data}) // wraps around
	}
}

// play passes packets through a jitter buffer, at their pace. Those without data are lost.
func play(packets []call.AudioPacket) (heard []float32) {
	m, frame := mixer{}, make([]float32, opus.FrameSize)
	for tick := range opus.CallFrames*len(packets) + maxDepth {
		if i := tick / opus.CallFrames; tick%opus.CallFrames == 0 && i < len(packets) && packets[i].Data != nil {
			m.put(packets[i])
		}
		m.mix(frame)
		heard = append(heard, frame...)
	}
	return heard
}

func TestEveryFormatIsSentAtOneBitRate(t *testing.T) {
	said := speech.Synthesize(2*time.Second, 1)
	for name, file := range map[string][]byte{"Ogg": ogg(t, said), "WAV": wavFile(said, 1, 1),
		"stereo WAV of 16 kHz": wavFile(said, 3, 2), "PCM": wavFile(said, 1, 1)[44:]} {
		in, err := OpenOrPCM(bytes.NewReader(file))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		packets := packetsOf(t, in)
		for _, p := range packets {
			if len(p.Data) != len(packets[0].Data) {
				t.Fatalf("%s: packets of %d and %d bytes", name, len(p.Data), len(packets[0].Data))
			}
		}
		if got := speech.Similarity(said, play(packets), time.Second); got[0] < 0.95 {
			t.Errorf("%s: got the similarity %.2f, want at least 0.95", name, got)
		}
	}
}

func TestJitterBufferOrdersAndConceals(t *testing.T) {
	said := speech.Synthesize(2*time.Second, 1)
	packets := packetsOf(t, Samples(said))
	want := play(packets)
	for i := 1; i+2 < len(packets); i += 3 {
		packets[i], packets[i+2] = packets[i+2], packets[i]
	}
	if !slices.Equal(play(packets), want) {
		t.Error("reordered packets sound different")
	}
	for i := 5; i < len(packets); i += 10 {
		packets[i].Data = nil
	}
	if got := speech.Similarity(said, play(packets), time.Second); got[0] < 0.9 {
		t.Errorf("with a tenth lost: got the similarity %.2f, want at least 0.9", got)
	}
}

func TestSpeechSurvivesRandomLoss(t *testing.T) {
	said := speech.Synthesize(20*time.Second, 1)
	packets := packetsOf(t, Samples(said))
	random := rand.New(rand.NewPCG(1, 1))
	for i := range packets {
		if random.Float64() < 0.1 {
			packets[i].Data = nil
		}
	}
	if got := speech.Similarity(said, play(packets), time.Second); slices.Min(got) < 0.85 {
		t.Errorf("got the similarities %.2f, want all above 0.85", got)
	}
}

// The tests of calls mean nothing if the measure accepts any sound.
func TestSimilarityRejectsOtherSpeechAndSilence(t *testing.T) {
	said := speech.Synthesize(4*time.Second, 1)
	for name, heard := range map[string][]float32{"other speech": speech.Synthesize(6*time.Second, 2),
		"silence": make([]float32, len(said))} {
		if got := speech.Similarity(said, heard, 2*time.Second); !(slices.Min(got) < 0.7) {
			t.Errorf("%s: got the similarities %.2f, want one below 0.7", name, got)
		}
	}
}

func FuzzOpen(f *testing.F) {
	said := speech.Synthesize(60*time.Millisecond, 1)
	f.Add(wavFile(said[:100], 1, 2))
	f.Add(ogg(f, said))
	f.Add([]byte("DKIF\x00\x00\x20\x00VP80\x10\x00\x10\x00\x1e\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00" +
		"\x00\x00\x00\x00\xff\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x00x"))
	f.Fuzz(func(t *testing.T, file []byte) {
		in, err := Open(bytes.NewReader(file))
		for i := 0; err == nil && i < 20; i++ {
			if in.IsVideo() {
				_, _, err = in.video()
			} else {
				_, err = in.audio()
			}
		}
		if err != nil && err != io.EOF && fault.KindOf(err) != fault.Invalid {
			t.Fatalf("got %v, want an error of kind Invalid", err)
		}
	})
}

// FuzzPeerAudio checks that no packet of a participant crashes the decoder or makes the mix invalid.
func FuzzPeerAudio(f *testing.F) {
	packet, _ := opus.NewEncoder().Encode(speech.Synthesize(time.Second, 1)[9600:][:opus.FrameSize])
	f.Add(packet, []byte{0xf8, 0xff, 0xfe}, uint16(2))
	f.Add([]byte{0x0b, 0x41}, []byte{0x7c, 1, 2, 3, 4, 5}, uint16(40_000))
	f.Fuzz(func(t *testing.T, first, second []byte, seq uint16) {
		for _, s := range play([]call.AudioPacket{{Data: first}, {Seq: seq, Data: second}}) {
			if !(s >= -1 && s <= 1) {
				t.Fatalf("got the sample %v", s)
			}
		}
	})
}

func TestVideoBeginsWithItsFirstFrame(t *testing.T) {
	var file []byte
	for _, part := range []any{ivfHeader{Size: 32, Codec: [4]byte([]byte("VP80")), Rate: 1000, Scale: 1},
		ivfFrame{Ticks: 600_000}, ivfFrame{Ticks: 600_500}} {
		file, _ = binary.Append(file, binary.LittleEndian, part)
	}
	in, err := openIVF(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []time.Duration{0, 500 * time.Millisecond} {
		if _, at, err := in.video(); err != nil || at != want {
			t.Errorf("got a frame at %v, %v; want %v", at, err, want)
		}
	}
}

func TestDelayOfAStallIsMadeUp(t *testing.T) {
	packets := packetsOf(t, Samples(speech.Synthesize(8*time.Second, 1)))
	m, frame, sent := mixer{}, make([]float32, opus.FrameSize), 0
	for tick := range 7 * 50 {
		stalled := tick >= 100 && tick < 125
		for ; !stalled && sent <= tick/opus.CallFrames; sent++ {
			m.put(packets[sent])
		}
		m.mix(frame)
		delay := time.Duration(m[packets[0].Link].held()) * time.Second / opus.Rate
		if tick == 130 && delay < 400*time.Millisecond || tick > 300 && delay > 160*time.Millisecond {
			t.Fatalf("after %d frames the delay is %v", tick, delay)
		}
	}
}
