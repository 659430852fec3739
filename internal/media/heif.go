package media

import (
	"bytes"
	"slices"
)

// items cleans the meta box at the top of a file, and reports whether it describes pictures (ISO/IEC 23008-12).
// Metadata items keep their entries, and get contents without metadata.
func (s *scrubber) items(meta box) bool {
	if len(meta.body) < 4 || has(meta.body, 4, "hdlr") || !has(s.find(meta.body[4:], "hdlr"), 8, "pict") {
		s.erase(meta)
		return false
	}
	body := meta.body[4:]
	for c := range s.boxes(body) {
		if !among(c.kind, "hdlr pitm iloc iinf iref iprp idat dinf grpl") {
			s.erase(c)
		}
	}
	for c := range s.boxes(s.find(body, "iprp", "ipco")) {
		if among(c.kind, "udes altt crtt mdft uuid") { // descriptions and times
			s.erase(c)
		}
	}
	kinds, inline := s.itemKinds(s.find(body, "iinf")), s.find(body, "idat")
	gainMap := bytes.Contains(body, []byte("hdrgainmap"))

	c := s.cursor(s.find(body, "iloc"))
	version, sizes := c.uint(1), c.skip(3).take(2)
	idSize, indexSize := 2+2*int(version/2&1), int(sizes[1]&15)*int(min(version, 1))
	for n := c.uint(idSize); n > 0 && s.err == nil; n-- {
		kind, method := kinds[c.uint(idSize)], c.uint(2*int(min(version, 1)))&15
		base := c.skip(2).uint(int(sizes[1] >> 4))
		var extents []patch
		for i := c.uint(2); i > 0 && s.err == nil; i-- {
			e := patch{at: base + c.skip(indexSize).uint(int(sizes[0]>>4)), n: c.uint(int(sizes[0] & 15))}
			if e.n == 0 && kind != "" || sizes[0] == 0 && i > 1 {
				s.fail("an item has no length")
			}
			extents = append(extents, e)
		}
		if kind != "" {
			s.replaceItem(kind, extents, method, inline, gainMap)
		}
	}
	return true
}

// itemKinds returns the types of the items that hold metadata, by ID.
func (s *scrubber) itemKinds(iinf []byte) map[int64]string {
	kinds := map[int64]string{}
	list := s.cursor(iinf)
	list.skip(3 + 2 + 2*int(min(list.uint(1), 1)))
	for entry := range s.boxes(list.b) {
		c := s.cursor(entry.body)
		version := c.uint(1)
		if version < 2 {
			s.fail("an item has no type")
		}
		id := c.skip(3).uint(2 + 2*int(version&1))
		switch kind := string(c.skip(2).take(4)); {
		case kind == "jpeg":
			s.left = "an embedded JPEG picture"
		case slices.Contains([]string{"Exif", "mime", "uri ", "exif", "iptc"}, kind):
			kinds[id] = kind
		}
	}
	return kinds
}

// replaceItem overwrites an item's extents, which are in the file (method 0) or in the idat box (method 1).
func (s *scrubber) replaceItem(kind string, extents []patch, method int64, idat []byte, gainMap bool) {
	var old []byte
	for _, e := range extents {
		switch {
		case len(old) > maxHeader || s.held > 2*maxHeader:
			s.fail("its header is too large")
		case method == 0:
			old = append(old, s.read(e.at, e.n)...)
		case method == 1 && e.at >= 0 && e.n >= 0 && e.n <= int64(len(idat))-e.at:
			old = append(old, idat[e.at:e.end()]...)
		default:
			s.fail("an item is malformed")
		}
	}
	if s.err != nil {
		return
	}
	content := make([]byte, len(old))
	switch {
	case kind == "Exif" && len(old) >= 4:
		var l look
		l.readExif(old[min(4+int64(be.Uint32(old)), int64(len(old))):], &s.findings)
		exif := l.exif(gainMap)
		if exif == nil || len(exif) > len(old)-4 {
			exif = appendDirectory([]byte(tiffHeader), nil)
		}
		copy(content[4:], exif)
	case kind == "mime":
		content = bytes.Repeat([]byte(" "), len(old))
		if packet := readXMP(old, &s.findings).packet(0); len(packet) <= len(old) {
			copy(content, packet)
		}
	}
	for _, e := range extents {
		if method == 0 {
			s.overwrite(e.at, e.n, content[:e.n])
		} else {
			s.held += int64(copy(idat[e.at:], content[:e.n])) // bounds the work for items that overlap
		}
		content = content[e.n:]
	}
}
