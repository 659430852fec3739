package onion

import (
	"encoding/binary"
	"slices"
)

const lengthSize = 4

// MaxMessage is the largest body of one message, in bytes, in cells of either class.
const MaxMessage = maxCells*DataSize - lengthSize

// GroupSlowdown is how many times rarer PINGs and DROPs are on a circuit that follows only groups, of which a device
// has many.
const GroupSlowdown = 6

// MaxStreams is the number of streams whose cells may interleave on a circuit.
const MaxStreams = 8

const maxCells = 64

// buckets lists the allowed cell counts of a message, so that an observer learns only a coarse size.
var buckets = [...]int{1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48, maxCells}

// Cells returns how many cells of the class a message with a body of n bytes takes, 0 if it is too long.
func (c Class) Cells(n int) int {
	if n < 0 || n > MaxMessage {
		return 0
	}
	need := (n + lengthSize + c.dataSize() - 1) / c.dataSize()
	for _, b := range buckets {
		if b >= need {
			return b
		}
	}
	return 0
}

// Message splits a body into cells.
type Message struct {
	command Command
	stream  uint16
	flags   uint8
	total   int
	rest    []byte
	room    int // data bytes per cell
	left    int // cells remaining
}

// NewMessage prepares a message of at most MaxMessage bytes for cells of a class. It does not copy body.
// Errors: Invalid (a longer body, or a command that no message has).
func NewMessage(class Class, c Command, stream uint16, body []byte) (Message, error) {
	n := class.Cells(len(body))
	if n == 0 || !c.Message() {
		return Message{}, invalid("cut message", "%v of %d bytes, want a message of at most %d", c,
			len(body), MaxMessage)
	}
	return Message{command: c, stream: stream, flags: FlagStart, total: len(body), rest: body,
		room: class.dataSize(), left: n}, nil
}

// SetStream sets the message's stream number. Call it before the first Next.
func (m *Message) SetStream(stream uint16) { m.stream = stream }

// SetContinued marks the next message of the stream as a continuation of this one. Call it before Next.
func (m *Message) SetContinued() { m.flags |= FlagContinued }

// Left returns the number of cells that Next will still fill.
func (m *Message) Left() int { return m.left }

// Next writes the payload of the message's next cell to dst. It returns false if no cell is left.
func (m *Message) Next(dst []byte) bool {
	if m.left == 0 {
		return false
	}
	data := dst[payloadHeader : payloadHeader+m.room]
	n := 0
	if m.flags != 0 {
		binary.BigEndian.PutUint32(data, uint32(m.total))
		n = lengthSize
	}
	c := copy(data[n:], m.rest)
	m.rest = m.rest[c:]
	n += c
	clear(dst[payloadHeader+n:])
	dst[0], dst[5] = byte(m.command), m.flags
	binary.BigEndian.PutUint16(dst[1:], m.stream)
	binary.BigEndian.PutUint16(dst[3:], uint16(n))
	m.flags = 0
	m.left--
	return true
}

// Received is a message that a Reassembler has put together.
type Received struct {
	Command   Command
	Stream    uint16
	Continued bool
	Body      []byte
}

// Reassembler joins the cells of up to MaxStreams interleaved messages. It allocates at most four times the
// bytes received. The zero value is ready for MSG.
type Reassembler struct {
	Class Class
	open  []partial
}

type partial struct {
	Received
	total int // bytes of the body
	left  int // cells remaining
}

// Add adds a cell to its message. done reports that the message is complete; the caller then owns its body.
// After an error the circuit must end. Errors: Invalid.
func (r *Reassembler) Add(p Payload) (m Received, done bool, err error) {
	const op = "join message"
	i := slices.IndexFunc(r.open, func(q partial) bool { return q.Stream == p.Stream })
	if p.Flags&FlagStart != 0 {
		if i >= 0 {
			return m, false, invalid(op, "second start on stream %d", p.Stream)
		}
		if len(p.Data) < lengthSize {
			return m, false, invalid(op, "start cell of %d bytes", len(p.Data))
		}
		total := binary.BigEndian.Uint32(p.Data)
		p.Data = p.Data[lengthSize:]
		if total > MaxMessage {
			return m, false, invalid(op, "body of %d bytes, want at most %d", total, MaxMessage)
		}
		q := partial{Received{p.Command, p.Stream, p.Flags&FlagContinued != 0, nil}, int(total),
			r.Class.Cells(int(total))}
		if q.left == 1 { // fast path for single-cell messages
			if len(p.Data) != q.total {
				return m, false, invalid(op, "cell of %d bytes, want %d", len(p.Data), q.total)
			}
			q.Body = append([]byte(nil), p.Data...)
			return q.Received, true, nil
		}
		if len(r.open) == MaxStreams {
			return m, false, invalid(op, "more than %d streams at once", MaxStreams)
		}
		q.Body = make([]byte, 0, min(q.total, 4*r.Class.dataSize()))
		r.open = append(r.open, q)
		i = len(r.open) - 1
	} else if i < 0 || r.open[i].Command != p.Command {
		return m, false, invalid(op, "%v cell on stream %d without its start", p.Command, p.Stream)
	}
	q := &r.open[i]
	room := r.Class.dataSize()
	if p.Flags&FlagStart != 0 {
		room -= lengthSize
	}
	if want := min(room, q.total-len(q.Body)); len(p.Data) != want {
		return m, false, invalid(op, "cell of %d bytes, want %d", len(p.Data), want)
	}
	q.Body = append(q.Body, p.Data...)
	if q.left--; q.left > 0 {
		return m, false, nil
	}
	m = q.Received
	r.open = slices.Delete(r.open, i, i+1)
	return m, true, nil
}
