package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Exit codes of both commands. swarmd gives 4 and 7 its own meaning (ExitNewerData, ExitDisk).
const (
	ExitOK        = 0
	ExitFailed    = 1  // the user can fix it
	ExitUsage     = 2  // wrong command line
	ExitNetwork   = 3  // network or cluster unreachable; swarmd: cannot join
	ExitDenied    = 4  // untrusted key, not allowed, revoked
	ExitLimited   = 5  // rate limit or quota
	ExitTimeout   = 6  // timed out waiting
	ExitPartly    = 7  // partly done
	ExitNotFound  = 8  // peer, message, node or file
	ExitBusy      = 9  // local store in use
	ExitVersion   = 10 // too old or too new
	ExitCancelled = 11 // by the user
	ExitBug       = 70 // a bug in the program

	ExitNewerData = 4 // swarmd: a newer version wrote the data directory
	ExitDisk      = 7 // swarmd: the disk hangs, is full or has failed
)

// Error is an error as shown to a person or a script. Describe fills in a zero Code and Exit from the kind of
// the cause.
type Error struct {
	What  string   // what failed, in lower case: "swarm 4 has no leader"
	Cause error    // why; may be nil
	Code  string   // catalogue code, "NET-100"
	Try   []string // suggested commands
	Exit  int      // exit code
	List  []string // individual problems, one line each

	Silent bool // print nothing; only set the exit code

	// Main turns these fields into suggested commands, listed before those of Try: the failed command line
	// with a word replaced or added.
	Typed string   // the unknown name; a flag's value if Flag is set
	Flag  string   // the flag's name, without hyphens
	Meant []Meant  // likely replacements for Typed
	Needs []string // what the command line lacks, such as --yes
}

func (e *Error) Error() string {
	switch {
	case e.Cause == nil:
		return e.What
	case e.What == "":
		return PlainTimeout(e.Cause.Error())
	}
	return e.What + ": " + PlainTimeout(withoutRepetition(e.What, e.Cause))
}

// Parts splits the error's text into what failed and why.
func (e *Error) Parts() (what, cause string) {
	switch {
	case e.Cause == nil:
		return e.What, ""
	case e.What == "":
		what, cause, _ = strings.Cut(e.Error(), ": ")
		return what, cause
	}
	return e.What, PlainTimeout(withoutRepetition(e.What, e.Cause))
}

// PlainTimeout replaces the text of context.DeadlineExceeded, which means nothing to users, in that of an error.
func PlainTimeout(text string) string {
	return strings.ReplaceAll(text, context.DeadlineExceeded.Error(), "timed out")
}

// withoutRepetition returns the text of cause, leaving out its operation if what has already named it.
func withoutRepetition(what string, cause error) string {
	switch c := cause.(type) {
	case *fs.PathError:
		if strings.Contains(what+" ", " "+filepath.Base(c.Path)+" ") || strings.Contains(what, c.Path) {
			return c.Err.Error()
		}
	case *fault.Error:
		rest := *c
		rest.Op = ""
		if c.Detail == "" && c.Cause != nil && (c.Op == "" || repeats(what, c.Op)) {
			return withoutRepetition(what, c.Cause)
		}
		if c.Detail != "" && repeats(what, c.Op) {
			return rest.Error()
		}
	}
	return cause.Error()
}

// repeats reports whether op shares a word with what and names no further object, such as a path or an ID.
func repeats(what, op string) bool {
	words := strings.Fields(strings.ReplaceAll(what, ":", " "))
	shared := false
	for word := range strings.FieldsSeq(op) {
		switch {
		case slices.Contains(words, word):
			shared = shared || len(word) > 3
		case strings.ContainsAny(word, `0123456789/\".`):
			return false
		}
	}
	return shared
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// Usage returns a command-line error, with exit code 2.
func Usage(format string, args ...any) *Error {
	return &Error{What: fmt.Sprintf(format, args...), Code: "USE-100", Exit: ExitUsage}
}

// Fail wraps cause with the failed operation and suggested commands. The code and the exit code follow from
// the kind of cause.
func Fail(what string, cause error, try ...string) *Error {
	return &Error{What: what, Cause: cause, Try: try}
}

// UserFile reclassifies the error of reading a file that the user supplied. If such a file is damaged, the user
// can replace it; that is no fault of the program or its storage.
func UserFile(err error) error {
	if fault.KindOf(err) != fault.Corrupt {
		return err
	}
	return fault.New(fault.Invalid, "", "the file is damaged or was edited; get a fresh copy (%v)", err)
}

// classes gives every fault kind its code and exit code.
var classes = map[fault.Kind]struct {
	code string
	exit int
}{
	fault.Invalid:         {"ARG-100", ExitFailed},
	fault.Unauthenticated: {"KEY-100", ExitDenied},
	fault.Denied:          {"KEY-101", ExitDenied},
	fault.NotFound:        {"REF-100", ExitNotFound},
	fault.Exists:          {"REF-101", ExitFailed},
	fault.Stale:           {"REF-102", ExitFailed},
	fault.WrongSwarm:      {"NET-101", ExitNetwork},
	fault.Limited:         {"QTA-100", ExitLimited},
	fault.Unavailable:     {"NET-100", ExitNetwork},
	fault.Corrupt:         {"STO-100", ExitBug},
	fault.Internal:        {"BUG-100", ExitBug},
}

// CauseOf returns the cause of an error that another process has reported with a code, so that it keeps the kind behind that code.
func CauseOf(code, text string) error {
	for kind, class := range classes {
		if class.code == code {
			return fault.New(kind, "", "%s", text)
		}
	}
	return errors.New(text)
}

// Describe returns err as an Error with a code and an exit code, or nil if err is nil. An Error in the chain
// keeps its fields, a fault is classified by its kind, a deadline exits 6 and a cancelled context 11. Any
// other error is taken to be a local problem that the user can fix, such as a file or a port, and exits 1.
func Describe(err error) *Error {
	if err == nil {
		return nil
	}
	var out Error
	if e, ok := errors.AsType[*Error](err); ok {
		out = *e
	} else {
		out.Cause = err
	}
	if out.Code != "" && out.Exit != 0 {
		return &out
	}
	code, exit := class(err)
	if out.Code == "" {
		out.Code = code
	}
	if out.Exit == 0 {
		out.Exit = exit
	}
	return &out
}

func class(err error) (code string, exit int) {
	// Deadlines and cancellation take precedence, because an RPC that timed out is also Unavailable.
	switch {
	case errors.Is(err, fault.ErrVersion): // waiting longer would not have helped
		return "VER-100", ExitVersion
	case errors.Is(err, fault.ErrNotAdmitted):
		return "KEY-110", ExitDenied
	case errors.Is(err, context.DeadlineExceeded):
		return "NET-102", ExitTimeout
	case errors.Is(err, context.Canceled):
		return "USE-101", ExitCancelled
	}
	var f *fault.Error
	var k fault.Kind
	if errors.As(err, &f) || errors.As(err, &k) {
		c := classes[fault.KindOf(err)]
		return c.code, c.exit
	}
	return "SYS-100", ExitFailed
}

// document is the JSON form of an Error.
type document struct {
	Code  string   `json:"code"`
	What  string   `json:"what"`
	Cause string   `json:"cause,omitempty"`
	Try   []string `json:"try"`
	Exit  int      `json:"exit"`
	List  []string `json:"list,omitempty"`
}

// Report prints err on w, as text or as one JSON document, and returns the exit code. It prints nothing for
// nil and for silent errors.
func Report(w io.Writer, asJSON bool, err error) int {
	e := Describe(err)
	if e == nil {
		return ExitOK
	}
	if e.Silent {
		return e.Exit
	}
	what, cause := e.Parts()
	if asJSON {
		try := e.Try
		if try == nil {
			try = []string{}
		}
		_ = WriteJSON(w, "error", document{e.Code, what, cause, try, e.Exit, e.List})
		return e.Exit
	}
	text := what
	if cause != "" {
		text += ": " + cause
	}
	// Continuation lines are indented so that a name in an error cannot imitate a line of the program's own.
	indented := func(s string) string { return strings.ReplaceAll(plain.Text(s), "\n", "\n    ") }
	fmt.Fprintf(w, "error: %s [%s]\n", indented(text), e.Code)
	for _, l := range e.List {
		fmt.Fprintf(w, "  %s\n", indented(l))
	}
	for _, t := range e.Try {
		fmt.Fprintf(w, "try: %s\n", plain.Line(t))
	}
	return e.Exit
}

// WriteJSON writes v, which must marshal to a JSON object, as one line with "v":1 and "kind" in front of its
// fields.
func WriteJSON(w io.Writer, kind string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(body) < 2 || body[0] != '{' {
		return fmt.Errorf("write %s: %T is not a JSON object", kind, v)
	}
	head := fmt.Sprintf(`{"v":1,"kind":%q`, kind)
	if len(body) > 2 {
		head += ","
	}
	_, err = fmt.Fprintf(w, "%s%s\n", head, plain.JSON(string(body[1:])))
	return err
}
