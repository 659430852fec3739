package main

import (
	"encoding/base64"
	"encoding/binary"
	"strings"
)

// photo is a PNG with a comment.
func photo() []byte {
	b, err := base64.StdEncoding.DecodeString("iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAIAAACQd1PeAAAADnRFWHRDb21t" +
		"ZW50AFNFQ1JFVJRSAq8AAAAMSURBVHicY/jPwAAAAwEBAMn+ku8AAAAASUVORK5CYII=")
	if err != nil {
		panic(err)
	}
	return b
}

// voice is an Ogg file whose packets are of a size as those of Opus, for two seconds.
func voice() (out []byte) {
	page := func(end uint64, packet string) {
		out = append(out, "OggS\x00\x00"...)
		out = append(binary.LittleEndian.AppendUint64(out, end), make([]byte, 12)...)
		out = append(append(out, 1, byte(len(packet))), packet...)
	}
	page(0, "OpusHead\x01\x01\x00\x00\x80\xbb\x00\x00\x00\x00\x00")
	page(0, "OpusTags"+strings.Repeat("\x00", 8))
	for i := range 100 {
		page(uint64(960*(i+1)), strings.Repeat("x", 20+i))
	}
	return out
}
