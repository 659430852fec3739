package media

import (
	"bytes"
	"iter"
	"slices"
	"strings"
)

// A box is a part of a file in the ISO base media format (ISO/IEC 14496-12). Its slices share memory with the
// box that contains it.
type box struct {
	kind      string
	all, body []byte
}

// boxSize returns the sizes of a box and of its header, or zeros if it does not fit into room bytes.
func boxSize(head []byte, room int64) (size, header int64) {
	if len(head) < 8 {
		return 0, 0
	}
	size, header = int64(be.Uint32(head)), 8
	if size == 0 {
		size = room
	} else if size == 1 && len(head) >= 16 {
		size, header = int64(be.Uint64(head[8:])), 16
	}
	if size < header || size > room {
		return 0, 0
	}
	return size, header
}

// boxes returns the boxes in b.
func (s *scrubber) boxes(b []byte) iter.Seq[box] {
	return func(yield func(box) bool) {
		for rest := b; len(rest) >= 8; { // QuickTime ends some lists with four zeros
			size, header := boxSize(rest, int64(len(rest)))
			if size == 0 {
				s.fail("its header is malformed")
				return
			}
			if !yield(box{string(rest[4:8]), rest[:size], rest[header:size]}) {
				return
			}
			rest = rest[size:]
		}
	}
}

// find returns the body of the first box at a path, or nil.
func (s *scrubber) find(b []byte, path ...string) []byte {
	if len(path) == 0 {
		return b
	}
	for c := range s.boxes(b) {
		if c.kind == path[0] {
			return s.find(c.body, path[1:]...)
		}
	}
	return nil
}

// among reports whether a box's type is in a list that spaces separate.
func among(kind, list string) bool { return strings.Contains(" "+list+" ", " "+kind+" ") }

// erase turns a box into padding.
func (s *scrubber) erase(b box) {
	s.noteBox(b.all)
	copy(b.all[4:], "free")
	clear(b.body)
}

func (s *scrubber) noteBox(b []byte) {
	for _, key := range [][2]string{{"\xa9xyz", foundLocation}, {"loci", foundLocation}, {"location", foundLocation},
		{"GPS", foundLocation}, {"\xa9mod", foundCamera}, {".model", foundCamera}, {"\xa9day", foundTime}} {
		if bytes.Contains(b, []byte(key[0])) {
			s.note(key[1])
		}
	}
}

func (s *scrubber) iso() {
	described, data := false, false
	for at := int64(0); at < s.size && s.err == nil; {
		head := s.read(at, min(16, s.size-at))
		size, header := boxSize(head, s.size-at)
		if size == 0 {
			if !data || has(head, 4, "mdat") {
				s.fail("the file is incomplete")
			}
			s.truncate(at)
			break
		}
		kind := string(head[4:8])
		switch {
		case among(kind, "ftyp styp mdat moof mfra sidx ssix pdin wide"):
			data = data || kind == "mdat"
		case kind == "moov" || kind == "meta":
			all := s.read(at, size)
			if all == nil {
				return
			}
			if b := (box{kind, all, all[header:]}); kind == "moov" {
				s.movie(b.body, 0)
				described = true
			} else if s.items(b) {
				described = true
			}
			s.overwrite(at, size, all)
		default:
			s.noteBox(s.read(at, min(size, 64<<10)))
			copy(head[4:], "free")
			s.overwrite(at, size, head[:header])
		}
		at += size
	}
	if !described {
		s.fail("the file is incomplete")
	}
}

// movieKept lists the boxes inside moov that playback needs and that hold no metadata.
const movieKept = "mvex iods pssh edts tapt trgr elng vmhd smhd nmhd gmhd sthd hmhd dinf stts ctts cslg stss stps " +
	"stsh sdtp stsc stsz stz2 stco co64 stdp padb sbgp sgpd subs saiz saio senc"

// movie cleans the contents of moov, or of a box inside it.
func (s *scrubber) movie(b []byte, depth int) {
	fragmented := s.find(b, "mvex") != nil
	for c := range s.boxes(b) {
		switch {
		case c.kind == "cmov" || depth > 4:
			s.fail("its header is compressed or malformed")
		case c.kind == "trak" && !s.keepsTrack(c.body, fragmented):
			s.erase(c)
		case among(c.kind, "trak mdia minf stbl"):
			s.movie(c.body, depth+1)
		case among(c.kind, "mvhd tkhd mdhd") && len(c.body) >= 20:
			times := c.body[4 : 12+8*(c.body[0]&1)]
			if slices.Max(times) > 0 {
				s.note(foundTime)
			}
			clear(times)
		case c.kind == "hdlr" && len(c.body) >= 24:
			clear(c.body[12:]) // the manufacturer, and a name such as "GoPro AVC"
		case c.kind == "stsd" && len(c.body) >= 8:
			for entry := range s.boxes(c.body[8:]) {
				if among(entry.kind, "avc1 avc3 hvc1 hev1 av01 vp09 mp4v dvh1 jpeg") && len(entry.body) >= 78 {
					clear(entry.body[12:16]) // the vendor
					clear(entry.body[42:74]) // the encoder's name
				}
			}
		case c.kind == "gps ": // a dashcam's index of positions that are stored between the samples
			s.left = "a GPS log"
			s.erase(c)
		case c.kind == "tref" && !has(c.body, 4, "tmcd"), among(c.kind, movieKept):
		default:
			s.erase(c)
		}
	}
}

// keepsTrack reports whether a track stays. Otherwise it erases the track's samples: action cameras and phones
// record their positions in tracks of timed metadata.
func (s *scrubber) keepsTrack(trak []byte, fragmented bool) bool {
	handler := s.find(trak, "mdia", "hdlr")
	switch {
	case len(handler) < 12:
		s.fail("a track has no type")
	case among(string(handler[8:12]), "vide soun pict auxv"):
	case among(string(handler[8:12]), "text sbtl subt clcp subp"): // drones write positions into them
		s.left = "subtitles or chapters"
	case fragmented:
		s.left = "a data track"
	default:
		s.note(foundOther)
		s.eraseSamples(s.find(trak, "mdia", "minf", "stbl"))
		return false
	}
	return true
}

func (s *scrubber) eraseSamples(table []byte) {
	offsets, width := s.cursor(s.find(table, "stco")), 4
	if offsets.b == nil {
		offsets, width = s.cursor(s.find(table, "co64")), 8
	}
	runs, sizes := s.cursor(s.find(table, "stsc")), s.cursor(s.find(table, "stsz"))
	chunks, runsLeft := offsets.skip(4).uint(4), runs.skip(4).uint(4)
	fixed := sizes.skip(4).uint(4)
	sizes.skip(4)
	var samples int64 // in each chunk
	for chunk := int64(1); chunk <= chunks && s.err == nil; chunk++ {
		if runsLeft > 0 && len(runs.b) >= 12 && int64(be.Uint32(runs.b)) <= chunk {
			samples = runs.skip(4).uint(4)
			runs.skip(4)
			runsLeft--
		}
		n := fixed * samples
		for i := int64(0); fixed == 0 && i < samples && s.err == nil; i++ {
			n += sizes.uint(4)
		}
		s.overwrite(offsets.uint(width), n, nil)
	}
}

// A cursor reads the fields of a box. Reading past its end fails the scrubber.
type cursor struct {
	s *scrubber
	b []byte
}

func (s *scrubber) cursor(b []byte) *cursor { return &cursor{s, b} }

func (c *cursor) take(n int) []byte {
	if n > len(c.b) {
		c.s.fail("its header is malformed")
		return make([]byte, n)
	}
	b := c.b[:n]
	c.b = c.b[n:]
	return b
}

func (c *cursor) skip(n int) *cursor {
	c.take(n)
	return c
}

// uint reads a big-endian number of n bytes.
func (c *cursor) uint(n int) (v int64) {
	for _, b := range c.take(n) {
		v = v<<8 | int64(b)
	}
	return v
}
