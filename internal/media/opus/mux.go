package opus

import (
	"bytes"

	"github.com/thesyncim/gopus"
	"github.com/thesyncim/gopus/container/ogg"

	"github.com/starling-swarm/starling/internal/fault"
)

// maxPagePacket is the size of the largest packet that ends on the page on which it begins.
const maxPagePacket = 255*255 - 1

// Mux returns an Ogg file (RFC 7845) with an OpusHead packet, no tags, and the audio packets. It does not use
// ogg.Writer, which names itself in the tags and derives the stream's serial number from the time. Errors: Invalid.
func Mux(head []byte, packets [][]byte) ([]byte, error) {
	if len(head) < 19 || len(head) > maxPagePacket || !bytes.HasPrefix(head, []byte("OpusHead")) || len(packets) == 0 {
		return nil, fault.New(fault.Invalid, "write voice message", "there is no Opus audio")
	}
	var out []byte
	page := ogg.Page{SerialNumber: 1}
	write := func(packet []byte, flags byte) {
		page.HeaderType = flags
		page.Segments, page.Payload = ogg.BuildSegmentTable(len(packet)), packet
		out = append(out, page.Encode()...)
		page.PageSequence++
	}
	write(head, ogg.PageFlagBOS)
	write(new(ogg.OpusTags).Encode(), 0)
	for i, packet := range packets {
		n := Samples(packet)
		if n == 0 || len(packet) > maxPagePacket {
			return nil, fault.New(fault.Invalid, "write voice message", "packet %d is not Opus", i)
		}
		page.GranulePos += n
		var flags byte
		if i == len(packets)-1 {
			flags = ogg.PageFlagEOS
		}
		write(packet, flags)
	}
	return out, nil
}

// Samples returns the length of a packet at 48 kHz (RFC 6716, section 3.1), or 0 if it is malformed. It reads only the
// packet's header, so unlike gopus.ParsePacket it also measures those of surround sound.
func Samples(packet []byte) uint64 {
	if len(packet) == 0 {
		return 0
	}
	toc := gopus.ParseTOC(packet[0])
	frame := uint64(toc.FrameSize)
	switch {
	case toc.FrameCode == 0:
		return frame
	case toc.FrameCode < 3:
		return 2 * frame
	case len(packet) < 2:
		return 0
	}
	return uint64(packet[1]&63) * frame
}
