// Package reason identifies the errors, notices and warnings that people can meet. Their own text is English for a
// terminal; the graphical client words them by identifier, in the user's language.
package reason

// An ID names one kind of error, notice or warning.
type ID string

// A Reason is an ID with the values that its sentence needs.
type Reason struct {
	ID     ID
	Values []any // pairs of a name and a string, a number, a time.Time, an error, or one or more *Reason
}

// Several is the ID of a list of reasons, which are its value "lines".
const Several ID = "several"

// Of returns a Reason.
func Of(id ID, values ...any) *Reason { return &Reason{id, values} }
