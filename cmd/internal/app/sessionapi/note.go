package sessionapi

// Note is a warning or notice that is not a failure; kind note, on stderr.
type Note struct {
	Text string `json:"text"`
}
