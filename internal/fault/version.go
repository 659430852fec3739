package fault

import "errors"

var (
	// ErrVersion is in the chain of every error that an upgrade fixes: of this program, or of the other side.
	ErrVersion = errors.New("version mismatch")
	// ErrNewer is in the chain of the error for data that a newer release wrote. Such data is not damaged,
	// and must not be repaired or replaced.
	ErrNewer = errors.New("written by a newer release")
)

// mismatch adds ErrVersion, and ErrNewer if newer is set, to a chain without adding text.
type mismatch struct{ newer bool }

func (mismatch) Error() string { return "" }

func (m mismatch) Is(target error) bool { return target == ErrVersion || m.newer && target == ErrNewer }

// Mismatch returns an Invalid error that matches ErrVersion. Its text should say which side to upgrade.
func Mismatch(op, format string, args ...any) *Error {
	e := New(Invalid, op, format, args...)
	e.Cause = mismatch{}
	return e
}

// Newer returns an Invalid error that matches ErrNewer and ErrVersion, for data of a format above known.
func Newer(op string, format, known int) *Error {
	e := New(Invalid, op, "format %d is from a newer release, this program reads up to %d: upgrade it",
		format, known)
	e.Cause = mismatch{newer: true}
	return e
}
