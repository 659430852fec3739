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

// A Note is a sentence about a state, in English, with the Reason that identifies it.
type Note struct {
	Text   string
	Reason *Reason // nil: none
}

// NoteOf returns a Note whose Reason has no values.
func NoteOf(id ID, text string) Note { return Note{text, Of(id)} }

// Texts returns the text of each note.
func Texts(notes []Note) (texts []string) {
	for _, n := range notes {
		texts = append(texts, n.Text)
	}
	return texts
}

// Several is the ID of a list of reasons, which are its value "lines".
const Several ID = "several"

// Of returns a Reason.
func Of(id ID, values ...any) *Reason { return &Reason{id, values} }
