// Package contain limits a failure to the message or request that caused it, and reports it without content.
//
// The value of a panic can quote the text that was being processed. A report therefore has only the value's type
// and the places in the source code.
package contain

import (
	"fmt"
	"path"
	"runtime"
	"strings"
)

// A Panic is the error of a function that panicked. It does not hold the panic's value.
type Panic struct {
	kind   string   // the type of the value
	places []string // innermost first
}

func (p *Panic) Error() string {
	return fmt.Sprintf("internal error (%s) in %s", p.kind, strings.Join(p.places, ", "))
}

// Run returns the error of f, or a *Panic if f panics.
func Run(f func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = describe(value)
		}
	}()
	return f()
}

// maxPlaces is the number of calls that a Panic names.
const maxPlaces = 6

// describe must be called by the deferred function that recovered value, while the stack still has the calls that
// led to the panic.
func describe(value any) *Panic {
	const skip = 3 // runtime.Callers, describe and the deferred function
	calls := make([]uintptr, 32)
	frames := runtime.CallersFrames(calls[:runtime.Callers(skip, calls)])
	p := &Panic{kind: fmt.Sprintf("%T", value)}
	for len(p.places) < maxPlaces {
		f, more := frames.Next()
		if !strings.HasPrefix(f.Function, "runtime.") {
			p.places = append(p.places, fmt.Sprintf("%s (%s:%d)", path.Base(f.Function), path.Base(f.File), f.Line))
		}
		if !more {
			break
		}
	}
	return p
}
