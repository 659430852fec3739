package hostile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// Every returns lies about each field of what clients read of a storage node. The fields are those of the
// types, so that a new one is lied about from the day it is there.
func Every() (out []Lie) {
	for _, c := range changes(reflect.TypeFor[envelope.Response](), "answer") {
		out = append(out, Lie{Name: c.name, Answer: func(_ *envelope.Request,
			honest func() *envelope.Response) *envelope.Response {
			resp := honest()
			c.make(reflect.ValueOf(resp).Elem())
			return resp
		}})
	}
	for _, c := range changes(reflect.TypeFor[envelope.Envelope](), "push") {
		out = append(out, Lie{Name: c.name, Push: func(e envelope.Envelope) []envelope.Envelope {
			e.Body = slices.Clone(e.Body)
			c.make(reflect.ValueOf(&e).Elem())
			return []envelope.Envelope{e}
		}})
	}
	return out
}

// Variants returns another value than honest makes for each lie about each of its fields.
func Variants[T any](honest func() *T) (out []*T) {
	for _, c := range changes(reflect.TypeFor[T](), "") {
		v := honest()
		c.make(reflect.ValueOf(v).Elem())
		out = append(out, v)
	}
	return out
}

// change is one way to make another value of an honest one, in place.
type change struct {
	name string
	make func(reflect.Value)
}

// changes returns those of a type, and of all that it is made of.
func changes(t reflect.Type, name string) (out []change) {
	add := func(how string, f func(reflect.Value)) { out = append(out, change{name + " " + how, f}) }
	switch {
	case t == reflect.TypeFor[*fault.Error]():
		for k := fault.Invalid; k.Valid(); k++ {
			add("refused: "+k.String(), func(v reflect.Value) {
				v.Set(reflect.ValueOf(&fault.Error{Kind: k, Op: "lie", RetryAfter: 49 * 24 * time.Hour, Head: 1 << 50,
					Version: 1 << 50}))
			})
		}
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			if !t.Field(i).IsExported() {
				continue
			}
			for _, c := range changes(t.Field(i).Type, name+"."+strings.ToLower(t.Field(i).Name)) {
				out = append(out, change{c.name, func(v reflect.Value) { c.make(v.Field(i)) }})
			}
		}
	case t.Kind() == reflect.Pointer:
		for _, c := range changes(t.Elem(), name) {
			out = append(out, change{c.name, func(v reflect.Value) {
				if !v.IsNil() {
					c.make(v.Elem())
				}
			}})
		}
	case t.Kind() == reflect.Bool:
		add("turned round", func(v reflect.Value) { v.SetBool(!v.Bool()) })
	case t.Kind() == reflect.Array:
		add("made up", func(v reflect.Value) { v.Index(0).SetUint(v.Index(0).Uint() ^ 1) })
	case t == reflect.TypeFor[[]byte]():
		add("changed", func(v reflect.Value) {
			if b := v.Bytes(); len(b) > 0 {
				b[len(b)/2] ^= 1
			}
		})
		add("empty", func(v reflect.Value) { v.SetBytes(nil) })
	case t.Kind() == reflect.Slice:
		for _, c := range changes(t.Elem(), name) {
			out = append(out, change{c.name, func(v reflect.Value) {
				for i := range v.Len() {
					c.make(v.Index(i))
				}
			}})
		}
		if t == reflect.TypeFor[[]envelope.Envelope]() {
			add("withheld", func(v reflect.Value) { v.SetZero() })
			add("cut short", func(v reflect.Value) { v.SetLen(v.Len() / 2) })
			add("repeated", func(v reflect.Value) { v.Set(reflect.AppendSlice(v, v)) })
			add("in reverse", func(v reflect.Value) { slices.Reverse(v.Interface().([]envelope.Envelope)) })
		}
	case t.ConvertibleTo(reflect.TypeFor[uint64]()):
		for how, f := range map[string]func(uint64) uint64{
			"zero":   func(uint64) uint64 { return 0 },
			"older":  func(n uint64) uint64 { return max(n, 1) - 1 },
			"newer":  func(n uint64) uint64 { return n + 1 },
			"far on": func(n uint64) uint64 { return n + 1<<40 },
		} {
			add(how, func(v reflect.Value) {
				n := reflect.ValueOf(f(v.Convert(reflect.TypeFor[uint64]()).Uint()))
				v.Set(n.Convert(t))
			})
		}
	default:
		panic(fmt.Sprintf("no lie is known about %s, a %s", name, t))
	}
	return out
}
