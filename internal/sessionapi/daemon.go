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

// Reply is what a JSON-RPC 2.0 server says: the answer to a request, or a notification.
type Reply struct {
	ID     *json.RawMessage `json:"id"`
	Method string           `json:"method"`
	Params json.RawMessage  `json:"params"`
	Result json.RawMessage  `json:"result"`
	Error  *ReplyError      `json:"error"`
}

// ReplyError is why a call failed. Code is the exit code of the verb, or one of JSON-RPC's own, below zero.
type ReplyError struct {
	Code    int             `json:"code"`
	Message string          `json:"message"`
	Data    json.RawMessage `json:"data"`
}

// DaemonStatus is what a daemon says of itself; kinds daemon.ready and daemon.status.
type DaemonStatus struct {
	Profile   string `json:"profile"`
	AccountID string `json:"account_id"`
	PID       int    `json:"pid"`
	Socket    string `json:"socket"`
	Online    bool   `json:"online"`
	Since     Millis `json:"since"`
}

// DaemonUnit is the systemd unit that starts a daemon; kind daemon.unit.
type DaemonUnit struct {
	File string `json:"file"`
}

// DaemonStopped names the profile that a daemon has left; kind daemon.stopped.
type DaemonStopped struct {
	Profile string `json:"profile"`
}

// Hook is a program or a URL that a daemon hands events to; kind hook.
type Hook struct {
	Name      string `json:"name"` // also of its consumer
	Exec      string `json:"exec,omitempty"`
	Dir       string `json:"dir,omitempty"` // where it runs
	Webhook   string `json:"webhook,omitempty"`
	All       bool   `json:"all"` // every event, not only what others write
	Answer    bool   `json:"answer"`
	Strangers bool   `json:"strangers"`
	Automatic bool   `json:"automatic,omitempty"` // also replies to automatic replies
	Behind    int64  `json:"behind"`              // events that it has not dealt with
}

// KeptHook is a hook as the profile keeps it: with the secret that signs what is posted.
type KeptHook struct {
	Hook
	Secret string `json:"secret,omitempty"`
}

// Hooks are those of a profile; kind hook.list.
type Hooks struct {
	Hooks []Hook `json:"hooks"`
}

// HookRemoved names a hook that is gone; kind hook.removed.
type HookRemoved struct {
	Name string `json:"name"`
}
