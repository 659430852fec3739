package media

import (
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/fault"
)

// MuxOpus returns an Ogg file (RFC 7845) with an OpusHead packet, no tags, and the audio packets. Errors:
// Invalid.
func MuxOpus(head []byte, packets [][]byte) ([]byte, error) {
	if len(head) < 19 || len(head) > maxPagePacket || string(head[:8]) != "OpusHead" || len(packets) == 0 {
		return nil, fault.New(fault.Invalid, "write voice message", "there is no Opus audio")
	}
	const first, last = 2, 4 // page flags
	out := appendPage(nil, first, 0, 0, head)
	out = appendPage(out, 0, 1, 0, append([]byte("OpusTags"), make([]byte, 8)...))
	var samples uint64
	for i, p := range packets {
		n := opusSamples(p)
		if n == 0 || len(p) > maxPagePacket {
			return nil, fault.New(fault.Invalid, "write voice message", "packet %d is not Opus", i)
		}
		samples += n
		var flags byte
		if i == len(packets)-1 {
			flags = last
		}
		out = appendPage(out, flags, uint32(i+2), samples, p)
	}
	return out, nil
}

// opusSamples returns the length of a packet at 48 kHz (RFC 6716, section 3.1), or 0 if it is malformed.
func opusSamples(p []byte) uint64 {
	if len(p) == 0 || p[0]&3 == 3 && len(p) < 2 {
		return 0
	}
	frames := uint64(min(p[0]&3+1, 2))
	if p[0]&3 == 3 {
		frames = uint64(p[1] & 63)
	}
	switch config := p[0] >> 3; {
	case config < 12:
		return frames * [4]uint64{480, 960, 1920, 2880}[config&3]
	case config < 16:
		return frames * 480 << (config & 1)
	default:
		return frames * 120 << (config & 3)
	}
}

// maxPagePacket is the size of the largest packet that ends on the page on which it begins.
const maxPagePacket = 255*255 - 1

// appendPage appends a page of stream 1 that holds one packet.
func appendPage(out []byte, flags byte, number uint32, granule uint64, packet []byte) []byte {
	start := len(out)
	out = binary.LittleEndian.AppendUint64(append(append(out, "OggS\x00"...), flags), granule)
	out = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(out, 1), number)
	out = append(out, 0, 0, 0, 0, byte(len(packet)/255+1))
	for range len(packet) / 255 {
		out = append(out, 255)
	}
	out = append(append(out, byte(len(packet)%255)), packet...)
	oggPage(out[start:]).seal()
	return out
}

// oggChecksum is CRC-32 without reflection or inversion, which package hash/crc32 cannot compute.
func oggChecksum(page []byte) (crc uint32) {
	for _, b := range page {
		crc ^= uint32(b) << 24
		for range 8 {
			crc = crc<<1 ^ 0x04c11db7*(crc>>31)
		}
	}
	return crc
}
