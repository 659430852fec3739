package fault

import "errors"

// ErrNotAdmitted is in the chain of every error that means that the cluster does not admit this user.
var ErrNotAdmitted = errors.New("not admitted")

// notAdmitted adds ErrNotAdmitted to a chain without adding text.
type notAdmitted struct{}

func (notAdmitted) Error() string { return "" }

func (notAdmitted) Is(target error) bool { return target == ErrNotAdmitted }

// NotAdmitted returns an error that matches ErrNotAdmitted.
func NotAdmitted(kind Kind, op, format string, args ...any) *Error {
	e := New(kind, op, format, args...)
	e.Cause = notAdmitted{}
	return e
}
