package callsdp

import (
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/internal/fault"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func sample() *bodyv1.CallMedia {
	return &bodyv1.CallMedia{IceUfrag: "abcd", IcePassword: strings.Repeat("p", 24),
		Fingerprint: make([]byte, 32),
		DtlsServer:  true, OpusType: 111, Vp8Type: 96, RtxType: 97, AudioSsrc: 1, VideoSsrc: 2, RtxSsrc: 3,
		FeedbackExtension: 5}
}

func TestAddressesOfADescriptionAreNotExtracted(t *testing.T) {
	text := strings.NewReplacer("0.0.0.0", "203.0.113.7", AnswererIP,
		"203.0.113.7").Replace(Build(sample(), false))
	if got, err := Parse(text); err != nil || !proto.Equal(got, sample()) {
		t.Errorf("got %v, %v; want %v", got, err, sample())
	}
}

func TestBadSDPIsRefused(t *testing.T) {
	good := Build(sample(), true)
	for name, text := range map[string]string{
		"empty":        "",
		"not SDP":      "<script>",
		"huge":         good + strings.Repeat("a=x\r\n", MaxSize),
		"no video":     good[:strings.Index(good, "m=video")],
		"data channel": good + "m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\n",
		"SHA-1":        strings.ReplaceAll(good, "sha-256", "sha-1"),
		"other codec":  strings.ReplaceAll(good, "VP8", "H264"),
	} {
		if _, err := Parse(text); fault.KindOf(err) != fault.Invalid {
			t.Errorf("%s: got %v, want an error of kind Invalid", name, err)
		}
	}
}

// FuzzPeerCannotAddLines checks that a peer's description builds SDP with only the fixed candidate.
func FuzzPeerCannotAddLines(f *testing.F) {
	for _, ufrag := range []string{"abcd", "abcd\n", "abcd\r\na=candidate:2 1 udp 1 203.0.113.7 9 typ host"} {
		m := sample()
		m.IceUfrag = ufrag
		b, _ := proto.Marshal(m)
		f.Add(b)
	}
	address := regexp.MustCompile(`\d+\.\d+\.\d+\.\d+`)
	f.Fuzz(func(t *testing.T, b []byte) {
		var m bodyv1.CallMedia
		if proto.Unmarshal(b, &m) != nil || Check(&m) != nil {
			return
		}
		text := Build(&m, true)
		if _, err := Parse(text); err != nil || strings.Count(text, "a=candidate") != 1 ||
			strings.Count(text, "\n") != strings.Count(text, "\r\n") {
			t.Fatalf("%v in\n%s", err, text)
		}
		for _, ip := range address.FindAllString(text, -1) {
			if ip != "0.0.0.0" && ip != OffererIP {
				t.Fatalf("address %s in\n%s", ip, text)
			}
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add(Build(sample(), true))
	f.Fuzz(func(t *testing.T, text string) {
		m, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(Build(m, false)); err != nil || again.GetIceUfrag() != m.GetIceUfrag() {
			t.Fatalf("got %v, %v after building %v", again, err, m)
		}
	})
}
