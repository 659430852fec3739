package contain

import (
	"net/http"
	"sync"
)

// A Log reports each failure once, because a screen draws the same message again and again. It is safe for
// concurrent use. A nil Log contains failures and reports nothing.
type Log struct {
	report func(text string)

	mu       sync.Mutex
	reported map[string]bool
}

// NewLog returns a Log that passes one line for each failure to report.
func NewLog(report func(text string)) *Log {
	return &Log{report: report, reported: map[string]bool{}}
}

// maxRemembered bounds the memory of a Log. Beyond it, a failure can be reported again.
const maxRemembered = 1000

// Note reports that an operation failed. Neither what nor cause may quote a message.
func (l *Log) Note(what, cause string) {
	if l == nil {
		return
	}
	text := what + ": " + cause
	l.mu.Lock()
	known := l.reported[text]
	if !known && len(l.reported) == maxRemembered {
		clear(l.reported)
	}
	l.reported[text] = true
	l.mu.Unlock()
	if !known {
		l.report(text)
	}
}

// Try calls f and reports whether it returned. If f panics, Try notes that the operation what has failed.
func (l *Log) Try(what string, f func()) (ok bool) {
	err := Run(func() error {
		f()
		return nil
	})
	if err != nil {
		l.Note(what, err.Error())
	}
	return err == nil
}

// Handler returns a handler that notes a panic of h, and then aborts the response with http.ErrAbortHandler. The log
// of package http would show the panic's value and the client's address.
func (l *Log) Handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			value := recover()
			if value == nil {
				return
			}
			if value != http.ErrAbortHandler {
				l.Note("answer an HTTP request", describe(value).Error())
			}
			panic(http.ErrAbortHandler)
		}()
		h.ServeHTTP(w, r)
	})
}
