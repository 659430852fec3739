package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/text/input"
)

// A Param is a parameter of a method.
type Param struct {
	Name     string
	Type     string // boolean, integer or string
	Many     bool   // an array of them is accepted too
	Required bool
	Help     string

	index []int // of the request's field
}

// A ParamError reports parameters that do not fit a method's schema.
type ParamError struct{ Method, Problem string }

func (e *ParamError) Error() string { return "call " + e.Method + ": " + e.Problem }

// CommonParams are the parameters that every method accepts.
var CommonParams = paramsOf(reflect.TypeFor[sessionapi.CallOptions]())

var durationType = reflect.TypeFor[time.Duration]()

// paramsOf describes the fields of a request.
func paramsOf(request reflect.Type) (params []Param) {
	for _, f := range reflect.VisibleFields(request) {
		p := Param{Name: f.Tag.Get("json"), Type: "string", Many: f.Type.Kind() == reflect.Slice,
			Required: f.Tag.Get("required") == "true", Help: f.Tag.Get("help"), index: f.Index}
		if f.Anonymous || p.Name == "-" {
			continue
		}
		t := f.Type
		if t.Kind() == reflect.Pointer || p.Many {
			t = t.Elem()
		}
		switch {
		case t.Kind() == reflect.Bool:
			p.Type = "boolean"
		case reflect.Zero(t).CanInt() && t != durationType:
			p.Type = "integer"
		}
		params = append(params, p)
	}
	return params
}

// decode builds the method's request and checks it against the token, if there is one.
func (m *Method) decode(params json.RawMessage, token *sessionapi.Token) (request any,
	common sessionapi.CallOptions, err error) {
	fail := func(format string, args ...any) (any, sessionapi.CallOptions, error) {
		return nil, common, &ParamError{m.Name, fmt.Sprintf(format, args...)}
	}
	var fields map[string]json.RawMessage
	if len(params) > 0 && json.Unmarshal(params, &fields) != nil {
		return fail("want an object with parameters by name")
	}
	for name := range fields {
		named := func(p Param) bool { return p.Name == name }
		if !slices.ContainsFunc(m.Params, named) && !slices.ContainsFunc(CommonParams, named) {
			return fail("no parameter %q; see sessionctl schema %s", name, m.Name)
		}
	}
	for _, p := range CommonParams {
		if _, err := p.set(reflect.ValueOf(&common).Elem(), fields[p.Name]); err != nil {
			return fail("%s: %v", p.Name, err)
		}
	}
	if common.Timeout < 0 {
		return fail("timeout: want a duration above zero")
	}
	r := reflect.New(m.request).Elem()
	var given, missing []string
	for _, p := range m.Params {
		present, err := p.set(r, fields[p.Name])
		switch field := r.FieldByIndex(p.index); {
		case err != nil:
			return fail("%s: %v", p.Name, err)
		case !present && p.Name == "consumer" && restricted(token):
			field.SetString(token.Name)
		case !present && p.Required:
			missing = append(missing, p.Name)
		case !field.IsZero():
			given = append(given, p.Name)
		}
	}
	if restricted(token) {
		if err := m.authorize(token, r.Interface(), given); err != nil {
			return nil, common, err
		}
	}
	if len(missing) > 0 {
		return fail("missing %s", strings.Join(missing, " and "))
	}
	return r.Interface(), common, nil
}

// DecodeForm builds a request from the fields of a form. It ignores empty and unknown fields. Errors: wrong usage.
func DecodeForm[R any](form url.Values) (request R, err error) {
	for _, p := range paramsOf(reflect.TypeFor[R]()) {
		texts := slices.DeleteFunc(slices.Clone(form[p.Name]), func(text string) bool { return text == "" })
		if len(texts) == 0 {
			continue
		}
		var value any = texts[0]
		if p.Many {
			value = texts
		}
		raw, err := json.Marshal(value)
		if err == nil {
			_, err = p.set(reflect.ValueOf(&request).Elem(), raw)
		}
		if err != nil {
			return request, cli.Usage("%s: %v", p.Name, err)
		}
	}
	return request, nil
}

// param returns a parameter's name as the caller writes it.
func (s *Service) param(name string) string {
	if s.cfg.Spell == nil {
		return name
	}
	return s.cfg.Spell(name)
}

var paramInFormat = regexp.MustCompile(`\{[a-z_]+\}`)

// usage is cli.Usage for a format in which {name} stands for a parameter.
func (s *Service) usage(format string, args ...any) *cli.Error {
	spell := func(braced string) string { return s.param(strings.Trim(braced, "{}")) }
	return cli.Usage(paramInFormat.ReplaceAllStringFunc(format, spell), args...)
}

// set stores a JSON value in the parameter's field of request, and reports whether there was one.
func (p Param) set(request reflect.Value, raw json.RawMessage) (present bool, err error) {
	if raw == nil || string(raw) == "null" {
		return false, nil
	}
	field := request.FieldByIndex(p.index)
	if !p.Many {
		return true, setScalar(field, raw)
	}
	items := []json.RawMessage{raw}
	if raw[0] == '[' {
		if err := json.Unmarshal(raw, &items); err != nil {
			return false, err
		}
	}
	for _, item := range items {
		v := reflect.New(field.Type().Elem()).Elem()
		if err := setScalar(v, item); err != nil {
			return false, err
		}
		field.Set(reflect.Append(field, v))
	}
	return len(items) > 0, nil
}

// setScalar stores a string, a number or a boolean in v. Like a command-line flag, it converts between them.
func setScalar(v reflect.Value, raw json.RawMessage) error {
	text := string(raw)
	switch raw[0] {
	case '[', '{', 'n':
		return errors.New("want a string, a number or a boolean")
	case '"':
		if err := json.Unmarshal(raw, &text); err != nil {
			return err
		}
	}
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	switch {
	case v.Type() == durationType:
		d, err := input.Duration(text)
		v.SetInt(int64(d))
		if err != nil {
			return errors.New("want a duration such as 15s")
		}
	case v.Kind() == reflect.Bool:
		b, err := strconv.ParseBool(text)
		v.SetBool(b)
		if err != nil {
			return errors.New("want true or false")
		}
	case v.CanInt():
		n, err := strconv.ParseInt(text, 10, v.Type().Bits())
		v.SetInt(n)
		if err != nil {
			return errors.New("want an integer")
		}
	default:
		v.SetString(text)
	}
	return nil
}
