package webapp

import (
	"bytes"
	"encoding/binary"
	"errors"

	"golang.org/x/crypto/cryptobyte"
)

// Layout of a module: https://webassembly.github.io/spec/core/binary/modules.html
const (
	moduleHeader = "\x00asm\x01\x00\x00\x00"
	dataSection  = 11
	segmentStart = "\x00\x41" // an active segment of memory 0, and i32.const for its address
	endOpcode    = "\x0b"
)

var errModule = errors.New("the compiler's output is not the expected WebAssembly module")

// SplitModule returns a Go program's module without its data, and that data as the first bytes of its memory.
// Browsers keep a module's bytes for as long as it runs, so data that stayed in it would be in memory twice. The
// data also compresses better without the addresses of its 100,000 segments.
func SplitModule(module []byte) (code, memory []byte, err error) {
	in := wasmReader{module}
	if !in.expect(moduleHeader) {
		return nil, nil, errModule
	}
	code = []byte(moduleHeader)
	for !in.Empty() {
		start := in.String
		var id uint8
		var section wasmReader
		if !in.ReadUint8(&id) || !in.vector(&section.String) {
			return nil, nil, errModule
		}
		if id != dataSection {
			code = append(code, start[:len(start)-len(in.String)]...)
		} else if memory, err = section.segments(); err != nil {
			return nil, nil, err
		}
	}
	return code, memory, nil
}

type wasmReader struct{ cryptobyte.String }

func (r *wasmReader) expect(text string) bool {
	return bytes.HasPrefix(r.String, []byte(text)) && r.Skip(len(text))
}

// number reads a number in LEB128. A signed one that is not negative has the same form.
func (r *wasmReader) number(n *int) bool {
	value, size := binary.Uvarint(r.String)
	*n = int(value)
	return size > 0 && value < 1<<30 && r.Skip(size)
}

func (r *wasmReader) vector(out *cryptobyte.String) bool {
	var size int
	return r.number(&size) && r.ReadBytes((*[]byte)(out), size)
}

// segments returns the memory that a data section describes.
func (r *wasmReader) segments() (memory []byte, err error) {
	var count, at int
	if !r.number(&count) {
		return nil, errModule
	}
	for range count {
		var data cryptobyte.String
		if !r.expect(segmentStart) || !r.number(&at) || !r.expect(endOpcode) || !r.vector(&data) {
			return nil, errModule
		}
		memory = append(memory, make([]byte, max(0, at+len(data)-len(memory)))...)
		copy(memory[at:], data)
	}
	return memory, nil
}
