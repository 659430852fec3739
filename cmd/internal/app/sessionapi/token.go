package sessionapi

// Token lets a program call a daemon over HTTP; kinds daemon.token and daemon.token.revoked. Its text is
// shown only when it is created.
type Token struct {
	Name          string   `json:"name"`
	Scope         string   `json:"scope"`                   // read, send or admin
	Conversations []string `json:"conversations,omitempty"` // none: all
	Token         string   `json:"token,omitempty"`
}

// Tokens lists a profile's tokens; kind daemon.token.list.
type Tokens struct {
	Tokens []Token `json:"tokens"`
}

// KeptToken is a token as stored in the profile, with a hash instead of its text.
type KeptToken struct {
	Token
	SHA256 []byte `json:"sha256"`
}

// Answer is a JSON-RPC 2.0 response.
type Answer struct {
	Version string      `json:"jsonrpc"`
	ID      any         `json:"id"`
	Result  any         `json:"result,omitempty"`
	Error   *ReplyError `json:"error,omitempty"`
}
