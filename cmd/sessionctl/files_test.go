package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"math"
	"sync"

	"github.com/starling-swarm/starling/internal/media"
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
var voice = sync.OnceValue(func() []byte {
	wav := []byte("RIFF....WAVEfmt \x10\x00\x00\x00\x01\x00\x01\x00\x40\x1f\x00\x00......\x10\x00data\x00\x00\x00\x00")
	for i := range 15_900 {
		wav = binary.LittleEndian.AppendUint16(wav, uint16(int16(float64(i+3000)*math.Sin(float64(i)/3))))
	}
	ogg, err := media.EncodeWAV(context.Background(), bytes.NewReader(wav), -1)
	if err != nil {
		panic(err)
	}
	return ogg
})
