package service

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// A Method is an operation that programs can call by name.
type Method struct {
	Name    string // the command's words, joined by dots: "group.add"
	Summary string // one line, in the imperative
	Scope   string // the least scope of a token that can call it
	Params  []Param

	// Waits is set if the method only waits for something, so a call can be cancelled when its caller leaves.
	Waits bool

	allowed        []string // parameters that tokens of scope read or send can pass
	allowedLimited []string // the same for tokens limited to conversations; nil: they cannot call it
	partial        bool     // a failed call can still have a result

	request   reflect.Type
	shape     shape
	types     []documentType
	call      func(ctx context.Context, s *Service, request any) (any, error)
	documents func(result any) []Document
}

// A Document is one JSON object of a result, without its fields "v" and "kind".
type Document struct {
	Kind  string
	Value any
}

// shape says whether a result is a document or an array of documents.
type shape int

const (
	single   shape = iota
	array          // always an array
	oneOrAll       // a document if there is one, otherwise an array
)

type documentType struct {
	kind string
	typ  reflect.Type
}

// result describes how a value of type T is written as JSON.
type result[T any] struct {
	shape     shape
	types     []documentType
	documents func(T) []Document
}

// document describes a result that is one document of the given kind.
func document[T, D any](kind string, convert func(T) D) result[T] {
	return result[T]{single, []documentType{{kind, reflect.TypeFor[D]()}},
		func(v T) []Document { return []Document{{Kind: kind, Value: convert(v)}} }}
}

func itself[T any](v T) T { return v }

// part describes a result by the part of it that pick returns.
func part[T, P any](r result[P], pick func(T) P) result[T] {
	return result[T]{r.shape, r.types, func(v T) []Document { return r.documents(pick(v)) }}
}

// change describes a Change by its value.
func change[T any](r result[T]) result[Change[T]] {
	return part(r, func(c Change[T]) T { return c.Value })
}

// list describes a slice with a document for each item.
func list[T any](shape shape, r result[T]) result[[]T] {
	return result[[]T]{shape, r.types, func(items []T) (all []Document) {
		for _, item := range items {
			all = append(all, r.documents(item)...)
		}
		return all
	}}
}

// An option sets further properties of a Method.
type option func(*Method)

// allow opens a method to tokens of a scope, with only the listed parameters.
func allow(scope, params string) option {
	return func(m *Method) { m.Scope, m.allowed = scope, append([]string{}, strings.Fields(params)...) }
}

// limited opens a method to tokens that are limited to conversations, with only the listed parameters.
func limited(params string) option {
	return func(m *Method) { m.allowedLimited = strings.Fields(params) }
}

func partial(m *Method) { m.partial = true }
func waits(m *Method)   { m.Waits = true }

// method builds a row of the table. By default only tokens of scope admin can call it.
func method[R, T any](name string, call func(*Service, context.Context, R) (T, error), r result[T],
	summary string, options ...option) *Method {
	m := &Method{Name: name, Summary: summary, Scope: ScopeAdmin, request: reflect.TypeFor[R](), shape: r.shape,
		types: r.types}
	m.Params = paramsOf(m.request)
	m.call = func(ctx context.Context, s *Service, request any) (any, error) { return call(s, ctx, request.(R)) }
	m.documents = func(v any) []Document { return r.documents(v.(T)) }
	for _, set := range options {
		set(m)
	}
	return m
}

// Methods returns all methods, sorted by name.
func Methods() []*Method {
	table.once.Do(func() {
		table.all = slices.Concat(accountMethods(), contactMethods(), conversationMethods(), messageMethods(),
			groupMethods(), backupMethods(), callMethods(), usernameMethods(), inviteMethods(), stewardMethods(),
			programMethods())
		slices.SortFunc(table.all, func(a, b *Method) int { return strings.Compare(a.Name, b.Name) })
	})
	return table.all
}

// table is not a sync.OnceValue, whose initialization would link all methods into the web app, which uses none.
var table struct {
	once sync.Once
	all  []*Method
}

// Lookup returns the method with the given name, or nil.
func Lookup(name string) *Method {
	if i := slices.IndexFunc(Methods(), func(m *Method) bool { return m.Name == name }); i >= 0 {
		return Methods()[i]
	}
	return nil
}

// ReturnsArray reports whether the result is always an array.
func (m *Method) ReturnsArray() bool { return m.shape == array }

// HasResult reports whether the value that the method's operation returned along with err is meaningful.
func (m *Method) HasResult(value any, err error) bool {
	return err == nil || m.partial && !reflect.ValueOf(value).IsZero()
}

// Documents converts the value that the method's operation returned.
func (m *Method) Documents(value any) []Document { return m.documents(value) }

// An Outcome is what a call produced. A failed call can have one too.
type Outcome struct {
	Result   json.RawMessage // nil if there is none
	Warnings []string        // also part of Result, if it has a document
}

// Call runs a method on the running client, with parameters as JSON, and completes it as Finish does. A
// non-nil token restricts the call. Errors: *ParamError; Denied; those of the operation.
func (s *Service) Call(ctx context.Context, m *Method, params json.RawMessage,
	token *sessionapi.Token) (out Outcome, err error) {
	request, common, err := m.decode(params, token)
	if err != nil {
		return out, err
	}
	f := s.fork(Unattended{Yes: common.Yes,
		OnWarn: func(text string) { out.Warnings = append(out.Warnings, text) }})
	f.token, f.sess.Timeout = token, common.Timeout
	if common.Sync != nil {
		f.sess.SyncMode = session.SyncNever
		if *common.Sync {
			f.sess.SyncMode = session.SyncAlways
		}
	}
	value, err := m.call(ctx, f, request)
	hasResult := m.HasResult(value, err)
	err = f.sess.FinalError(ctx, cmp.Or(err, f.Finish(ctx)))
	f.sess.WarnIfStale()
	if hasResult && f.sess.Client.Damage() == nil {
		var encodeErr error
		out.Result, encodeErr = m.encode(m.documents(value), out.Warnings)
		err = cmp.Or(err, encodeErr)
	}
	return out, err
}

// encode writes documents as the method's result. The first document carries the warnings.
func (m *Method) encode(docs []Document, warnings []string) (json.RawMessage, error) {
	var b bytes.Buffer
	for i, d := range docs {
		if i > 0 {
			b.WriteByte(',')
		}
		line, err := d.Encode(warnings)
		if err != nil {
			return nil, err
		}
		b.Write(line)
		warnings = nil
	}
	switch {
	case m.shape == array || len(docs) > 1:
		return slices.Concat([]byte("["), b.Bytes(), []byte("]")), nil
	case len(docs) == 0:
		return json.RawMessage("{}"), nil
	}
	return b.Bytes(), nil
}

// Encode returns the document as JSON without a line break, with the warnings if there are any.
func (d Document) Encode(warnings []string) ([]byte, error) {
	var b bytes.Buffer
	if err := cli.WriteJSON(&b, d.Kind, d.Value); err != nil {
		return nil, err
	}
	b.Truncate(b.Len() - len("}\n"))
	if len(warnings) > 0 {
		list, err := json.Marshal(warnings)
		if err != nil {
			return nil, err
		}
		b.WriteString(`,"warnings":` + plain.JSON(string(list)))
	}
	return append(b.Bytes(), '}'), nil
}
