package sessionapi

import "encoding/json"

// CommandLine is a command that sessionctl forwards to the process that holds the profile: the parameters of
// command.run.
type CommandLine struct {
	Args   []string `json:"args"`
	Dir    string   `json:"dir,omitempty"`    // the caller's working directory
	In     []byte   `json:"in,omitempty"`     // the part of stdin that the caller has already read
	Person bool     `json:"person,omitempty"` // the caller's stdin is a terminal
	Live   bool     `json:"live,omitempty"`   // stdin arrives as command.input notifications
	Screen *Screen  `json:"screen,omitempty"` // the terminal, if the command fills it

	// Process is set by a caller that answers callbacks, through which the command uses the caller's streams,
	// files and programs.
	Process *Process `json:"process,omitempty"`

	// Raw holds Dir and then Args if one of them is not valid UTF-8, which JSON strings cannot carry.
	Raw [][]byte `json:"raw,omitempty"`
}

// Process describes the process in which a forwarded command was typed.
type Process struct {
	Program string            `json:"program"` // how sessionctl was invoked, for hints
	Env     map[string]string `json:"env"`     // the variables that commands read
	Zone    string            `json:"zone"`    // name of the local time zone
	Offset  int               `json:"offset"`  // seconds east of UTC, used if Zone cannot be loaded

	// Each is set if that stream is a terminal.
	Stdin  *Terminal `json:"stdin,omitempty"`
	Stdout *Terminal `json:"stdout,omitempty"`
	Stderr *Terminal `json:"stderr,omitempty"`
}

// Terminal describes a stream that is a terminal.
type Terminal struct {
	Columns int  `json:"columns"`
	Lines   int  `json:"lines"`
	Colour  bool `json:"colour"`
}

// Screen is a terminal that a forwarded command fills.
type Screen struct {
	Width  int      `json:"width"`
	Height int      `json:"height"`
	Env    []string `json:"env"` // the caller's environment
}

// CommandInput is typed input or a new terminal size: the parameters of the notification command.input. An
// empty one marks the end of input.
type CommandInput struct {
	In     []byte `json:"in,omitempty"`
	Width  int    `json:"width,omitempty"`
	Height int    `json:"height,omitempty"`
}

// CommandOutput is a piece of a command's stdout or stderr: the parameters of command.output.
type CommandOutput struct {
	Out    []byte `json:"out,omitempty"`
	Err    []byte `json:"err,omitempty"`
	Binary []byte `json:"binary,omitempty"` // for stdout, and not text
}

// CommandExit is the result of command.run.
type CommandExit struct {
	Exit int `json:"exit"`
}

// Callback holds the parameters of a call from a forwarded command to its caller. Each callback uses some of
// the fields.
type Callback struct {
	Path    string `json:"path,omitempty"`
	RawPath []byte `json:"raw_path,omitempty"` // Path, which need not be valid UTF-8
	File    int    `json:"file,omitempty"`     // handle of an open file; 0 is stdin
	Max     int    `json:"max,omitempty"`      // bytes to read
	Program string `json:"program,omitempty"`
	Prompt  bool   `json:"prompt,omitempty"`
	Play    bool   `json:"play,omitempty"`
	Data    []byte `json:"data,omitempty"` // to write
}

// CallbackResult is the result of a callback. Each callback sets some of the fields.
type CallbackResult struct {
	File  int    `json:"file,omitempty"`
	Size  int64  `json:"size,omitempty"`
	IsDir bool   `json:"is_dir,omitempty"`
	Data  []byte `json:"data,omitempty"`
	EOF   bool   `json:"eof,omitempty"`
}

// Error is the data of a JSON-RPC error: the document of kind error that the command prints, and more.
type Error struct {
	V     int      `json:"v"`
	Kind  string   `json:"kind"`
	Code  string   `json:"code"`
	What  string   `json:"what"`
	Cause string   `json:"cause"`
	Try   []string `json:"try"`
	Exit  int      `json:"exit"`
	List  []string `json:"list,omitempty"`

	Meant    []string        `json:"meant,omitempty"`    // names that the caller may have meant
	Result   json.RawMessage `json:"result,omitempty"`   // what was done before the failure
	Warnings []string        `json:"warnings,omitempty"` // as in a result
	Silent   bool            `json:"silent,omitempty"`   // of a callback: the error is not printed
}
