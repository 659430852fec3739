package daemon

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"sync"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// maxResponse limits what a caller reads for one response, in bytes.
const maxResponse = 256 << 20

var errTooLong = errors.New("line too long")

// lines carries JSON messages, one per line. It is safe to write concurrently.
type lines struct {
	in    *bufio.Reader
	limit int

	mu  sync.Mutex
	out io.Writer
}

func newLines(in io.Reader, out io.Writer, limit int) *lines {
	return &lines{in: bufio.NewReaderSize(in, 64<<10), out: out, limit: limit}
}

// read returns the next line that is not blank. It skips a line over the limit and returns errTooLong.
func (l *lines) read() ([]byte, error) {
	var line []byte
	for size := 0; ; {
		piece, err := l.in.ReadSlice('\n')
		if size += len(bytes.TrimSuffix(piece, []byte("\n"))); size <= l.limit {
			line = append(line, piece...)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
		case size > l.limit:
			return nil, errTooLong
		case len(bytes.TrimSpace(line)) > 0:
			return line, nil
		case err != nil:
			return nil, err
		default:
			line, size = nil, 0
		}
	}
}

// write sends a message. It does nothing for nil.
func (l *lines) write(message []byte) error {
	if message == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err := l.out.Write(append(message, '\n'))
	return err
}

// request sends a request, or a notification if id is 0.
func (l *lines) request(id int, method string, params any) error {
	b, err := json.Marshal(sessionapi.Call{Version: "2.0", ID: id, Method: method, Params: params})
	if err != nil {
		return err
	}
	return l.write(b)
}
