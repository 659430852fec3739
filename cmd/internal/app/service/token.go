package service

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// The scopes of tokens. Each includes the ones before it.
const (
	ScopeRead  = "read"  // messages, contacts, groups and events
	ScopeSend  = "send"  // also send, edit, delete, react and mark as read
	ScopeAdmin = "admin" // every method
)

var scopes = []string{ScopeRead, ScopeSend, ScopeAdmin}

// tokensMu serializes changes of token files within the process that holds the profile.
var tokensMu sync.Mutex

// tokensPath is the file with the profile's tokens. They are random, so a plain hash protects them.
func (s *Service) tokensPath() string { return filepath.Join(s.sess.ProfileDir(), "tokens") }

func (s *Service) readTokens() (all []sessionapi.KeptToken, err error) {
	b, err := os.ReadFile(s.tokensPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && json.Unmarshal(b, &all) != nil {
		err = fault.New(fault.Corrupt, "", "%s is corrupt; remove it and create new tokens", s.tokensPath())
	}
	return all, err
}

// setToken adds t, or removes the token of that name if t has no hash. Errors: Exists, NotFound.
func (s *Service) setToken(t sessionapi.KeptToken) error {
	tokensMu.Lock()
	defer tokensMu.Unlock()
	all, err := s.readTokens()
	if err != nil {
		return err
	}
	switch i := slices.IndexFunc(all, func(o sessionapi.KeptToken) bool { return o.Name == t.Name }); {
	case t.SHA256 != nil && i >= 0:
		return fault.New(fault.Exists, "", "a token is already called %q", t.Name)
	case t.SHA256 != nil:
		all = append(all, t)
	case i < 0:
		return fault.New(fault.NotFound, "", "no token is called %q", t.Name)
	default:
		all = slices.Delete(all, i, i+1)
	}
	b, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return safefile.Replace(s.tokensPath(), b)
}

// CreateToken creates a token for the HTTP interface. Only the result contains its secret.
func (s *Service) CreateToken(ctx context.Context, r sessionapi.TokenCreateRequest) (t sessionapi.Token,
	err error) {
	t = sessionapi.Token{Name: r.Name, Scope: cmp.Or(r.Scope, ScopeRead)}
	switch {
	case !session.ValidProfile(t.Name):
		return t, cli.Usage("daemon token create %s: want a name of 1 to 64 letters and digits", t.Name)
	case !slices.Contains(scopes, t.Scope):
		return t, s.usage("{scope} %s: want read, send or admin", t.Scope)
	case t.Scope == ScopeAdmin && len(r.Conversations) > 0:
		return t, cli.Usage("daemon token create: scope admin cannot be limited to conversations")
	}
	if _, err := s.sess.Open(ctx); err != nil {
		return t, err
	}
	for _, name := range r.Conversations {
		id, err := s.FindPeer(ctx, name)
		if err != nil {
			return t, err
		}
		t.Conversations = append(t.Conversations, id.String())
	}
	secret := "starling_" + rand.Text()
	hash := sha256.Sum256([]byte(secret))
	err = s.setToken(sessionapi.KeptToken{Token: t, SHA256: hash[:]})
	t.Token = secret
	return t, wrap("daemon token create", err, s.hint("daemon token list"))
}

// ListTokens returns the profile's tokens without their secrets.
func (s *Service) ListTokens(context.Context, sessionapi.NoParams) (sessionapi.Tokens, error) {
	all, err := s.readTokens()
	out := sessionapi.Tokens{Tokens: []sessionapi.Token{}}
	for _, t := range all {
		out.Tokens = append(out.Tokens, t.Token)
	}
	return out, wrap("daemon token list", err)
}

// RevokeToken deletes a token.
func (s *Service) RevokeToken(_ context.Context, r sessionapi.NameRequest) (Change[sessionapi.Token], error) {
	t := sessionapi.Token{Name: r.Name}
	return Change[sessionapi.Token]{t, r.Name + " is revoked"},
		wrap("daemon token revoke", s.setToken(sessionapi.KeptToken{Token: t}), s.hint("daemon token list"))
}

// Authenticate returns the token with the given secret, or nil if there is none.
func (s *Service) Authenticate(secret string) *sessionapi.Token {
	all, err := s.readTokens()
	hash := sha256.Sum256([]byte(secret))
	i := slices.IndexFunc(all, func(t sessionapi.KeptToken) bool { return bytes.Equal(t.SHA256, hash[:]) })
	if err != nil || i < 0 {
		return nil
	}
	return &all[i].Token
}

// restricted reports whether t allows less than the socket does.
func restricted(t *sessionapi.Token) bool {
	return t != nil && (t.Scope != ScopeAdmin || len(t.Conversations) > 0)
}

// authorize checks a call against a restricted token. given lists the parameters with non-default values.
// Errors: Denied.
func (m *Method) authorize(t *sessionapi.Token, request any, given []string) error {
	deny := func(format string, args ...any) error {
		return cli.Fail("token "+t.Name, fault.New(fault.Denied, "", format, args...))
	}
	limited, allowed := len(t.Conversations) > 0, m.allowed
	if limited {
		allowed = m.allowedLimited
	}
	switch {
	case m.Scope == ScopeAdmin || slices.Index(scopes, t.Scope) < slices.Index(scopes, m.Scope):
		return deny("%s needs scope %s", m.Name, m.Scope)
	case allowed == nil:
		return deny("%s is not available to a token that is limited to conversations", m.Name)
	}
	for _, name := range given {
		if !slices.Contains(allowed, name) {
			return deny("the parameter %s of %s is not allowed", name, m.Name)
		}
	}
	if v := reflect.ValueOf(request).FieldByName("Consumer"); v.IsValid() {
		if v.String() != t.Name {
			return deny("it can only use the consumer %s", t.Name)
		}
		return nil
	}
	if !limited {
		return nil
	}
	r, ok := request.(sessionapi.ConversationRequest)
	if !ok || len(r.Peers()) == 0 {
		return deny("%s must name one of its conversations", m.Name)
	}
	for _, peer := range r.Peers() {
		if !slices.Contains(t.Conversations, peer) {
			return deny("%q is not the full ID of one of its conversations", peer)
		}
	}
	return nil
}

// hides reports whether the Service's token may not see an event.
func (s *Service) hides(e client.Event) bool {
	conversation := e.Conversation
	switch {
	case !restricted(s.token):
		return false
	case e.Kind == client.EventLink: // its code admits a device
		return true
	case len(s.token.Conversations) == 0 || e.Kind == client.EventGap:
		return false
	case e.Kind == client.EventCall && e.Group != nil:
		conversation = e.Group.String()
	case e.Kind == client.EventCall:
		conversation = e.Contact.String()
	case e.Message != nil:
		conversation = e.Message.Conversation
	case e.Receipt != nil:
		conversation = e.Receipt.Conversation
	}
	return !slices.Contains(s.token.Conversations, conversation)
}
