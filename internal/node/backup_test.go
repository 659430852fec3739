package node

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// streamFrom serves one backup in memory. It returns the response, and a channel for the result of sending it.
func streamFrom(t *testing.T, stream io.Reader) (*http.Response, <-chan error) {
	sent := make(chan error, 1)
	server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		sent <- streamBackup(w, stream)
	}))
	res, err := server.Client().Get("http://node/")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return res, sent
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

func TestBackupEndsOnlyIfItsReaderStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &stallingWriter{ResponseWriter: httptest.NewRecorder(), pauses: []time.Duration{backupStall / 2, backupStall - time.Second, time.Hour}}
		began := time.Now()
		err := streamBackup(w, zeros{})
		if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took != 5*backupStall/2-time.Second {
			t.Errorf("got %v after %v, want the third write to time out", err, took)
		}
	})
}

// stallingWriter pauses in each write, up to its deadline.
type stallingWriter struct {
	http.ResponseWriter
	pauses   []time.Duration
	deadline time.Time
}

func (w *stallingWriter) SetWriteDeadline(at time.Time) error {
	w.deadline = at
	return nil
}

func (w *stallingWriter) Write(b []byte) (int, error) {
	time.Sleep(min(w.pauses[0], time.Until(w.deadline)))
	w.pauses = w.pauses[1:]
	if !time.Now().Before(w.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return len(b), nil
}

func TestBackupNamesTheReplicaThatStopped(t *testing.T) {
	failing := swarmReader{iotest.ErrReader(errors.New("no answer")), 2}
	res, sent := streamFrom(t, io.MultiReader(strings.NewReader("header"), failing))
	if _, err := io.Copy(io.Discard, res.Body); err != nil || <-sent == nil {
		t.Fatalf("got %v, want a short stream and an error at the node", err)
	}
	if got := (&Backup{response: res}).Failure(); !strings.Contains(got, "swarm 2 stopped sending its copy: no answer") {
		t.Errorf("got the reason %q", got)
	}
}
