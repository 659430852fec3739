package media

import (
	"bytes"
	"slices"
	"strings"

	"github.com/thesyncim/gopus/container/ogg"
)

// An oggPage is a page of an Ogg file (RFC 3533).
type oggPage []byte

const oggHeader = 27

func (p oggPage) begins() bool   { return p[5]&2 != 0 }
func (p oggPage) granule() int64 { return int64(le.Uint64(p[6:])) }
func (p oggPage) stream() uint32 { return le.Uint32(p[14:]) }

// seal updates the checksum.
func (p oggPage) seal() {
	body := oggHeader + int(p[26])
	page := ogg.Page{Version: p[4], HeaderType: p[5], GranulePos: uint64(p.granule()), SerialNumber: p.stream(),
		PageSequence: le.Uint32(p[18:]), Segments: p[oggHeader:body], Payload: p[body:]}
	copy(p, page.Encode())
}

// parts yields the pieces of packets on the page, and whether each ends its packet.
func (p oggPage) parts(yield func([]byte, bool) bool) {
	table := p[oggHeader : oggHeader+int(p[26])]
	body, size := p[oggHeader+len(table):], 0
	for i, n := range table {
		size += int(n)
		if n < 255 || i == len(table)-1 {
			if !yield(body[:size], n < 255) {
				return
			}
			body, size = body[size:], 0
		}
	}
}

// oggPageSize returns the size of the page that b begins with, or 0 if b has no complete header.
func oggPageSize(b []byte) int {
	if len(b) < oggHeader || !has(b, 0, "OggS\x00") || len(b) < oggHeader+int(b[26]) {
		return 0
	}
	size := oggHeader + int(b[26])
	for _, n := range b[oggHeader:size] {
		size += int(n)
	}
	return size
}

// tagOffsets maps the signature of a stream's first packet to the offset of the tags in its second.
var tagOffsets = map[string]int{"OpusHead": 8, "\x01vorbis": 7, "\x80theora": 7, "Speex   ": 0, "\x7fFLAC": 4}

// oggStream collects the packet that holds a stream's tags.
type oggStream struct {
	offset  int // in the packet
	packets int // that have ended
	parts   [][]byte
}

// ogg removes the tags of every stream.
func (s *scrubber) ogg() {
	streams := map[uint32]*oggStream{}
	for at := int64(0); at < s.size && s.err == nil; {
		head := s.read(at, min(oggHeader+255, s.size-at))
		size := int64(oggPageSize(head))
		if size == 0 || size > s.size-at {
			if at == 0 || size == 0 && s.size-at > 64<<10 { // more than a tag: do not drop it silently
				s.fail("a page is malformed")
			}
			s.truncate(at)
			break
		}
		begins := at == 0 || oggPage(head).begins()
		if id := oggPage(head).stream(); begins || streams[id] != nil {
			page := oggPage(s.read(at, size))
			if page == nil {
				return
			}
			if begins {
				if streams[id] != nil {
					s.fail("a page is malformed")
				}
				streams[id] = s.beginStream(page)
			}
			if s.collectTags(streams[id], page) {
				delete(streams, id)
			}
			s.overwrite(at, size, page)
		}
		at += size
	}
	if len(streams) > 0 {
		s.fail("the file is incomplete")
	}
	for _, p := range s.patches {
		if !s.changesNothing(p) {
			oggPage(p.data).seal()
		}
	}
}

func (s *scrubber) beginStream(first oggPage) *oggStream {
	for signature, offset := range tagOffsets {
		if has(first, oggHeader+int(first[26]), signature) {
			return &oggStream{offset: offset}
		}
	}
	s.fail("it has a stream of an unknown codec")
	return &oggStream{}
}

// collectTags adds a page to its stream. When the tags are complete it rewrites them and returns true.
func (s *scrubber) collectTags(stream *oggStream, page oggPage) bool {
	for part, ends := range page.parts {
		if stream.packets == 1 {
			stream.parts = append(stream.parts, part)
		}
		if ends {
			stream.packets++
		}
	}
	if stream.packets < 2 {
		return false
	}
	packet := slices.Concat(stream.parts...)
	if len(packet) < stream.offset+8 {
		s.fail("its tags are malformed")
		return true
	}
	tags := packet[stream.offset:]
	kept := s.playbackTags(tags)
	if has(packet, 0, "\x03vorbis") {
		kept = append(kept, 1) // the framing bit
	}
	clear(tags)
	copy(tags, kept)
	for _, part := range stream.parts {
		packet = packet[copy(part, packet):]
	}
	return true
}

// playbackTags returns a Vorbis comment header with only those tags of b that affect playback.
func (s *scrubber) playbackTags(b []byte) []byte {
	in, out := stripper{in: b}, make([]byte, 8)
	next := func() []byte {
		if size := in.take(4); size != nil {
			return in.take(int(le.Uint32(size)))
		}
		return nil
	}
	next() // the vendor
	count := in.take(4)
	for i := uint32(0); count != nil && i < le.Uint32(count); i++ {
		tag := next()
		if tag == nil {
			break
		}
		name, _, _ := bytes.Cut(tag, []byte("="))
		switch name := strings.ToUpper(string(name)); {
		case strings.HasPrefix(name, "R128_"), strings.HasPrefix(name, "REPLAYGAIN_"):
			out = append(le.AppendUint32(out, uint32(len(tag))), tag...)
			le.PutUint32(out[4:], le.Uint32(out[4:])+1)
		case strings.Contains(name, "LOCATION"):
			s.note(foundLocation)
		default:
			s.note(foundComments)
		}
	}
	return out
}
