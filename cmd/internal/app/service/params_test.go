package service

import (
	"encoding/json"
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
)

func TestParametersAreDecoded(t *testing.T) {
	limit := int64(0)
	for _, tc := range []struct {
		method, params string
		want           any // nil: a ParamError
	}{
		{"send", `{"to": "bob", "text": "-"}`,
			sessionapi.SendRequest{To: []string{"bob"}, SendOptions: sessionapi.SendOptions{Text: "-"}}},
		{"send", `{"to": ["bob", "carol"], "text": null}`, sessionapi.SendRequest{To: []string{"bob", "carol"}}},
		{"events.ack", `{"consumer": "c", "seq": 41}`, sessionapi.EventsAckRequest{Consumer: "c", Seq: "41"}},
		{"conv.list", `{"all": "true", "number": "5"}`, sessionapi.ConvListRequest{All: true, Number: 5}},
		{"conv.list", `null`, sessionapi.ConvListRequest{}},
		{"contact.verify", `{"peer": "bob", "yes": true}`,
			sessionapi.ContactVerifyRequest{Peer: "bob", Confirmed: true}},
		{"device.history-send", `{"files_limit": 0}`,
			sessionapi.HistorySendRequest{HistoryFiles: sessionapi.HistoryFiles{FilesLimit: &limit}}},
		{"send", `{"to": [], "text": "hi"}`, nil},
		{"send", `{"to": "bob", "text": ["a", "b"]}`, nil},
		{"send", `{"to": [null]}`, nil},
		{"send", `{"to": "bob", "TEXT": "hi"}`, nil},
		{"hook.add", `{"name": "h", "-": "secret"}`, nil},
		{"conv.list", `{"number": 1.5}`, nil},
		{"conv.list", `{"timeout": 15}`, nil},
		{"conv.list", `[1]`, nil},
	} {
		got, _, err := Lookup(tc.method).decode(json.RawMessage(tc.params), nil)
		if _, invalid := errors.AsType[*ParamError](err); !reflect.DeepEqual(got, tc.want) ||
			invalid != (tc.want == nil) {
			t.Errorf("%s %s: got %+v, %v; want %+v", tc.method, tc.params, got, err, tc.want)
		}
	}
}

func TestScopesAllowOnlyListedParameters(t *testing.T) {
	read, send := &sessionapi.Token{Name: "t", Scope: ScopeRead}, &sessionapi.Token{Name: "t", Scope: ScopeSend}
	one := &sessionapi.Token{Name: "t", Scope: ScopeSend, Conversations: []string{"05aa"}}
	for _, tc := range []struct {
		token          *sessionapi.Token
		method, params string
		allowed        bool
	}{
		{read, "log", `{"around": "last", "sync": false}`, true},
		{read, "events.read", `{}`, true},
		{read, "events.read", `{"consumer": "other"}`, false},
		{read, "send", `{"to": "bob", "text": "hi"}`, false},
		{send, "send", `{"to": "bob", "text": "hi", "record": false}`, true},
		{send, "send", `{"to": "bob", "record": true}`, false},
		{send, "send", `{"to": "bob", "record": "1"}`, false},
		{send, "reply", `{"message": "last", "files": "/tmp/a"}`, false},
		{send, "conv.export", `{"peer": "bob", "out": "/tmp/a"}`, false},
		{send, "settings.set", `{"name": "recorder", "value": "true"}`, false},
		{one, "log", `{"peer": "05aa"}`, true},
		{one, "log", `{}`, false},
		{one, "search", `{"words": "a", "in": "05aa"}`, false},
		{one, "send", `{"to": "05aa", "text": "hi", "at": "1h"}`, false},
	} {
		_, _, err := Lookup(tc.method).decode(json.RawMessage(tc.params), tc.token)
		if tc.allowed && err != nil || !tc.allowed && !errors.Is(err, fault.Denied) {
			t.Errorf("scope %s, %s %s: got %v, want allowed %t", tc.token.Scope, tc.method, tc.params, err, tc.allowed)
		}
	}
	for _, m := range Methods() {
		for _, name := range slices.Concat(m.allowed, m.allowedLimited) {
			if !slices.ContainsFunc(m.Params, func(p Param) bool { return p.Name == name }) {
				t.Errorf("%s allows %s, which it does not have", m.Name, name)
			}
		}
	}
}

// FuzzTokenOfOneConversation checks that a limited token can send only text, and only to its conversation.
func FuzzTokenOfOneConversation(f *testing.F) {
	for _, seed := range []string{`{"to": "05aa", "text": "hi"}`, `{"to": ["05aa", "05bb"], "text": "hi"}`,
		`{"to": [], "text": "05bb"}`, `{"to": "05aa"}`, `{"to": "05aa", "text": "-", "files": ["/tmp/a"]}`,
		`{"to": "05aa", "to": "05bb", "text": "--at=1h"}`, `{"reply": "last", "text": "hi"}`} {
		f.Add([]byte(seed))
	}
	token := &sessionapi.Token{Name: "t", Scope: ScopeSend, Conversations: []string{"05aa"}}
	f.Fuzz(func(t *testing.T, params []byte) {
		request, _, err := Lookup("send").decode(params, token)
		if err != nil {
			return
		}
		r := request.(sessionapi.SendRequest)
		if !slices.Equal(slices.Compact(r.To), token.Conversations) || r.Files != nil || r.Record || r.At != "" {
			t.Errorf("%s becomes %+v", params, r)
		}
	})
}

func TestTimerBelowASecondIsNotOff(t *testing.T) {
	if timer, err := parseTimer("500ms"); err == nil {
		t.Errorf("got %+v, want an error", timer)
	}
}

func TestFormsAreDecodedLikeJSON(t *testing.T) {
	got, err := DecodeForm[sessionapi.GroupAddRequest](url.Values{"group": {"g"}, "member": {"a", "b"},
		"history": {"14"}, "wait": {""}, "close": {"1"}})
	want := sessionapi.GroupAddRequest{Group: "g", Members: []string{"a", "b"}, History: 14}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
	if _, err := DecodeForm[sessionapi.GroupAddRequest](url.Values{"history": {"many"}}); err == nil {
		t.Error("a word was accepted as a number")
	}
}

func TestErrorsNameParametersAsTheCallerWritesThem(t *testing.T) {
	request := sessionapi.SendRequest{To: []string{"me"}, SendOptions: sessionapi.SendOptions{Wait: "never"}}
	for want, spell := range map[string]func(string) string{
		"wait never": nil, "--wait never": func(name string) string { return "--" + name },
	} {
		_, err := New(Config{Session: &session.Session{}, Spell: spell}).Send(t.Context(), request)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s…", err, want)
		}
	}
}
