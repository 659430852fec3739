package onion

import (
	"encoding/binary"
	"fmt"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Status is a hop's answer to a create packet.
type Status uint8

const (
	StatusOK         Status = 0
	StatusExtendFail Status = 1 // the next hop could not be reached or did not answer
	StatusRefused    Status = 2 // this node cannot serve the requested role

	// StatusForged is reported by Finish for a layer that the hop did not seal. It is never sent.
	StatusForged Status = 0xff
)

// Answer is the content of one hop's layer of a CREATED.
type Answer struct {
	Status Status
	TimeMS unixms.Time // the hop's clock
	Digest [32]byte    // of the hop's current directory
}

// ExtendError reports a circuit that did not reach its storage node. Either hop Hop reported the failure
// under its own key, or its answer was forged.
type ExtendError struct {
	Hop    int // 1 to Hops: the hop of the last layer of the answer
	Status Status
}

func (e *ExtendError) Error() string {
	switch e.Status {
	case StatusRefused:
		return fmt.Sprintf("create circuit: hop %d refused its part", e.Hop)
	case StatusForged:
		return fmt.Sprintf("create circuit: the answer of hop %d is not its own", e.Hop)
	}
	return fmt.Sprintf("create circuit: hop %d did not reach hop %d", e.Hop, e.Hop+1)
}

// Missing returns the first hop, 1 to Hops, that failed. Only that hop or the one before it can be at fault,
// because each hop answers in its own layer.
func (e *ExtendError) Missing() int {
	if e.Status == StatusExtendFail {
		return e.Hop + 1
	}
	return e.Hop
}

// Unwrap classifies the error.
func (e *ExtendError) Unwrap() error { return fault.Unavailable }

// SealCreated wraps the next hop's CREATED at the start of frame (none at hop 4 or after a failure) in this
// hop's layer, in place. It must be called before any cell is sealed. Errors: Invalid.
func (h *Hop) SealCreated(frame []byte, a Answer) error {
	const op = "seal created"
	if len(frame) != CellSize || h.bwd.count != 0 {
		return invalid(op, "frame of %d bytes after %d cells, want %d and 0", len(frame),
			h.bwd.count, CellSize)
	}
	size := createdSize(h.hop)
	inner := size - createdLayer
	if a.Status != StatusOK || h.hop == Hops {
		clear(frame)
	} else if !allZero(frame[inner:]) {
		return invalid(op, "the next hop's answer has bytes behind its end")
	}
	copy(frame[shareSize+createdPlain:], frame[:inner])
	copy(frame, h.share)
	frame[shareSize] = byte(a.Status)
	binary.BigEndian.PutUint64(frame[shareSize+1:], uint64(a.TimeMS))
	copy(frame[shareSize+9:], a.Digest[:])
	h.bwd.seal(frame[shareSize:], createdPlain+inner, frame[:shareSize])
	return nil
}

// Finish opens the CREATED in place. Answers holds the hops' answers, starting with the guard's. Errors:
// *ExtendError, which is Unavailable and names the hop at which the circuit ended.
func (p *Pending) Finish(frame []byte) (c *Circuit, answers []Answer, err error) {
	if len(frame) != CellSize {
		return nil, nil, &ExtendError{1, StatusForged}
	}
	c = &Circuit{Tag: p.Tag, Class: p.class}
	for j := 1; j <= Hops; j++ {
		layer := frame[:createdSize(j)]
		hop := &p.hops[j-1]
		share := layer[:shareSize]
		f, b, err := deriveKeys(j, hop.export, hop.share, share, hop.share.PublicKey().Bytes(), share)
		if err != nil {
			return nil, answers, &ExtendError{j, StatusForged}
		}
		plain, ok := b.open(layer[shareSize:], share)
		if !ok {
			return nil, answers, &ExtendError{j, StatusForged}
		}
		if p.early != nil {
			f.count = p.early.hops[j-1].fwd.count
		}
		c.hops[j-1] = circuitHop{f, b}
		a := Answer{Status: Status(plain[0]), TimeMS: unixms.Time(binary.BigEndian.Uint64(plain[1:]))}
		copy(a.Digest[:], plain[9:])
		frame = plain[createdPlain:]
		ends := a.Status != StatusOK || j == Hops
		if a.Status > StatusRefused || j == Hops && a.Status == StatusExtendFail || ends && !allZero(frame) {
			return nil, answers, &ExtendError{j, StatusForged}
		}
		answers = append(answers, a)
		if a.Status != StatusOK {
			return nil, answers, &ExtendError{j, a.Status}
		}
	}
	return c, answers, nil
}
