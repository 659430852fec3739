package media

import (
	"encoding/binary"
	"slices"
)

var be, le = binary.BigEndian, binary.LittleEndian

// TIFF tags and field types.
const (
	tagOrientation, tagWhitePoint, tagPrimaries, tagYCbCr = 0x0112, 0x013e, 0x013f, 0x0211
	tagMake, tagModel, tagTime, tagExif, tagGPS           = 0x010f, 0x0110, 0x0132, 0x8769, 0x8825
	tagMakerNote, tagColorSpace, tagInterop, tagGamma     = 0x927c, 0xa001, 0xa005, 0xa500
	tagLatitude, tagLongitude                             = 0x0002, 0x0004
	tagAppleHeadroom, tagAppleGain                        = 0x0021, 0x0030

	typeASCII, typeShort, typeLong, typeRational, typeBytes, typeSignedRational = 2, 3, 4, 5, 7, 10
)

const (
	tiffHeader  = "MM\x00*\x00\x00\x00\x08"
	appleHeader = "Apple iOS\x00\x00\x01MM"
)

// A field is an entry of a TIFF directory.
type field struct {
	tag, kind uint16
	value     []byte  // big-endian
	sub       []field // the directory that the field points to
}

// layout returns the size of one value of a field type, and of the integers in it.
func layout(kind uint16) (size, word int) {
	switch kind {
	case typeShort:
		return 2, 2
	case typeLong, 13:
		return 4, 4
	case typeRational, typeSignedRational:
		return 8, 4
	}
	return 1, 1
}

// readDirectory returns the fields of the directory at an offset of b. Numbers are limited to 64 bytes.
func readDirectory(b []byte, order binary.ByteOrder, at uint64) (fields []field) {
	if at+2 > uint64(len(b)) {
		return nil
	}
	n := int(order.Uint16(b[at:]))
	for rows := b[at+2:]; n > 0 && len(rows) >= 12; n, rows = n-1, rows[12:] {
		f := field{tag: order.Uint16(rows), kind: order.Uint16(rows[2:])}
		size, word := layout(f.kind)
		switch total, from := uint64(size)*uint64(order.Uint32(rows[4:])), uint64(order.Uint32(rows[8:])); {
		case total <= 4:
			f.value = rows[8 : 8+total]
		case from+total <= uint64(len(b)) && (word == 1 || total <= 64):
			f.value = b[from : from+total]
		}
		if order == le && word > 1 {
			f.value = slices.Clone(f.value)
			for w := range slices.Chunk(f.value, word) {
				slices.Reverse(w)
			}
		}
		fields = append(fields, f)
	}
	return fields
}

// appendDirectory appends a directory and its values. Offsets count from the start of b.
func appendDirectory(b []byte, fields []field) []byte {
	b = be.AppendUint16(b, uint16(len(fields)))
	rows := len(b)
	b = append(b, make([]byte, 12*len(fields)+4)...)
	for i, f := range fields {
		size, _ := layout(f.kind)
		count, inline := len(f.value)/size, be.AppendUint32(nil, uint32(len(b)))
		switch {
		case f.sub != nil:
			count, b = 1, appendDirectory(b, f.sub)
		case len(f.value) > 4:
			b = append(b, f.value...)
		default:
			inline = f.value
		}
		head := be.AppendUint32(be.AppendUint16(be.AppendUint16(nil, f.tag), f.kind), uint32(count))
		copy(b[rows+12*i:], append(head, inline...))
	}
	return b
}

// only returns the first field of each tag that has the given type and a value.
func only(fields []field, kind uint16, tags ...uint16) (out []field) {
	for _, tag := range tags {
		if i := slices.IndexFunc(fields, func(f field) bool {
			return f.tag == tag && f.kind == kind && len(f.value) > 0
		}); i >= 0 {
			out = append(out, fields[i])
		}
	}
	return out
}

// maxFields is far more than a camera writes into one directory.
const maxFields = 256

// exifHasPosition reports whether b begins with a block of EXIF that has a latitude or a longitude. A phone that may not use its
// location writes them as zeros.
func exifHasPosition(b []byte) bool {
	if len(b) < 8 {
		return false
	}
	order := orderOf(b)
	directory := func(offset uint32) []field {
		at := uint64(offset)
		if at+2 > uint64(len(b)) || order.Uint16(b[at:]) > maxFields {
			return nil
		}
		return readDirectory(b, order, at)
	}
	first := directory(order.Uint32(b[4:]))
	at := slices.IndexFunc(first, func(f field) bool { return f.tag == tagGPS && len(f.value) == 4 })
	if at < 0 {
		return false
	}
	for _, angle := range only(directory(be.Uint32(first[at].value)), typeRational, tagLatitude, tagLongitude) {
		for fraction := range slices.Chunk(angle.value, 8) {
			if be.Uint32(fraction) != 0 {
				return true
			}
		}
	}
	return false
}

// orderOf returns the byte order of a block of EXIF.
func orderOf(b []byte) binary.ByteOrder {
	if b[0] == 'M' {
		return be
	}
	return le
}

// look holds the EXIF fields that affect a picture's appearance.
type look struct {
	orientation uint16  // 1 to 8; 0: not set
	primaries   []field // of the first directory
	gamma       []field
	adobeRGB    bool
	headroom    []field // of Apple's maker note; they scale a gain map
}

// readExif reads a block of EXIF, from its TIFF header on, and notes what else it holds.
func (l *look) readExif(b []byte, found *findings) {
	if len(b) < 8 {
		return
	}
	order := orderOf(b)
	follow := func(fields []field, tag uint16) []field {
		if f := only(fields, typeLong, tag); f != nil {
			return readDirectory(b, order, uint64(be.Uint32(f[0].value)))
		}
		return nil
	}
	first := readDirectory(b, order, uint64(order.Uint32(b[4:])))
	for _, f := range first {
		switch f.tag {
		case tagOrientation:
			if n := len(f.value); n > 0 && f.value[n-1] >= 1 && f.value[n-1] <= 8 {
				l.orientation = uint16(f.value[n-1])
			}
		case tagMake, tagModel:
			found.note(foundCamera)
		case tagTime, tagExif:
			found.note(foundTime)
		case tagGPS:
			found.note(foundLocation)
		default:
			found.note(foundOther)
		}
	}
	exif := follow(first, tagExif)
	l.primaries = only(first, typeRational, tagWhitePoint, tagPrimaries, tagYCbCr)
	l.gamma = only(exif, typeRational, tagGamma)
	if index := only(follow(exif, tagInterop), typeASCII, 1); index != nil && has(index[0].value, 0, "R03") {
		l.adobeRGB = true
	}
	if space := only(exif, typeShort, tagColorSpace); space != nil && be.Uint16(space[0].value) == 2 {
		l.adobeRGB = true // not standard, but some cameras write it
	}
	if note := only(exif, typeBytes, tagMakerNote); note != nil && has(note[0].value, 0, appleHeader) {
		l.headroom = only(readDirectory(note[0].value, be, uint64(len(appleHeader))), typeSignedRational,
			tagAppleHeadroom, tagAppleGain)
	}
}

// exif returns a block of EXIF that holds only l, or nil if l is the default. Apple's fields show the make of
// the camera, so they are kept only for a gain map.
func (l *look) exif(gainMap bool) []byte {
	var first, exif []field
	if l.orientation > 1 {
		first = append(first, field{tag: tagOrientation, kind: typeShort, value: be.AppendUint16(nil, l.orientation)})
	}
	first = append(first, l.primaries...)
	if gainMap && l.headroom != nil {
		exif = append(exif, field{tag: tagMakerNote, kind: typeBytes,
			value: appendDirectory([]byte(appleHeader), l.headroom)})
	}
	if l.adobeRGB {
		exif = append(exif, field{tag: tagColorSpace, kind: typeShort, value: []byte{0xff, 0xff}},
			field{tag: tagInterop, kind: typeLong, sub: []field{{tag: 1, kind: typeASCII, value: []byte("R03\x00")}}})
	}
	if exif = append(exif, l.gamma...); exif != nil {
		first = append(first, field{tag: tagExif, kind: typeLong, sub: exif})
	}
	if first == nil {
		return nil
	}
	return appendDirectory([]byte(tiffHeader), first)
}
