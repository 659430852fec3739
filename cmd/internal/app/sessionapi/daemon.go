package sessionapi

import "encoding/json"

// Methods are the JSON Schemas of the parameters of a daemon's methods; kind schema.
type Methods struct {
	Methods []any `json:"methods"`
	Events  []any `json:"events"` // the schema of each kind of event
}

// Call is a JSON-RPC 2.0 request; without an ID it is a notification.
type Call struct {
	Version string `json:"jsonrpc"`
	ID      int    `json:"id,omitempty"`
	Method  string `json:"method"`
	Params  any    `json:"params,omitempty"`
}

// Reply is a message from a JSON-RPC 2.0 server: a response or a notification.
type Reply struct {
	ID     *json.RawMessage `json:"id"`
	Method string           `json:"method"`
	Params json.RawMessage  `json:"params"`
	Result json.RawMessage  `json:"result"`
	Error  *ReplyError      `json:"error"`
}

// ReplyError is the error of a failed call. Code is the command's exit code, or a negative JSON-RPC code.
type ReplyError struct {
	Code    int             `json:"code"`
	Message string          `json:"message"`
	Data    json.RawMessage `json:"data"`
}

// DaemonStatus describes a running daemon; kinds daemon.ready and daemon.status.
type DaemonStatus struct {
	Profile   string `json:"profile"`
	AccountID string `json:"account_id"`
	PID       int    `json:"pid"`
	Socket    string `json:"socket"`
	Online    bool   `json:"online"`
	Since     Millis `json:"since"`

	Mailbox Mailbox   `json:"mailbox,omitzero"`
	Failing []Attempt `json:"failing,omitempty" jsonschema:"the events that bots and hooks are retrying"`
}

// DaemonUnit is the file that starts a daemon at login; kind daemon.unit.
type DaemonUnit struct {
	File string `json:"file"`
}

// DaemonStopped names the profile whose daemon stopped; kind daemon.stopped.
type DaemonStopped struct {
	Profile string `json:"profile"`
}

// Hook is a program or a URL that a daemon hands events to; kind hook.
type Hook struct {
	Name      string `json:"name"` // also the name of its consumer
	Exec      string `json:"exec,omitempty"`
	Dir       string `json:"dir,omitempty"` // working directory
	Webhook   string `json:"webhook,omitempty"`
	All       bool   `json:"all"` // every event, not only incoming messages
	Answer    bool   `json:"answer"`
	Strangers bool   `json:"strangers"`
	Automatic bool   `json:"automatic,omitempty"` // also replies to automatic replies
	Behind    int64  `json:"behind"`              // events not yet handled
}

// KeptHook is a hook as stored in the profile, including the secret that signs its requests.
type KeptHook struct {
	Hook
	Secret string `json:"secret,omitempty"`
}

// Hooks lists a profile's hooks; kind hook.list.
type Hooks struct {
	Hooks []Hook `json:"hooks"`
}

// HookRemoved names a removed hook; kind hook.removed.
type HookRemoved struct {
	Name string `json:"name"`
}
