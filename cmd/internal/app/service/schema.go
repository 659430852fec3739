// The web app does without schemas, which keeps their library out of its download.

//go:build !js

package service

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

const schemaVersion = "https://json-schema.org/draft/2020-12/schema"

// Schema returns the JSON Schema of the method's parameters. Its key "result" holds the schema of the result.
func (m *Method) Schema() map[string]any {
	fields, required := map[string]any{}, []string{}
	for _, p := range slices.Concat(CommonParams, m.Params) {
		field := map[string]any{"type": p.Type}
		if p.Many {
			field = map[string]any{"anyOf": []any{field, map[string]any{"type": "array", "items": field}}}
		}
		field["description"] = cmp.Or(p.Help, p.Name)
		fields[p.Name] = field
		if p.Required {
			required = append(required, p.Name)
		}
	}
	return map[string]any{"$schema": schemaVersion, "title": m.Name, "description": m.Summary, "type": "object",
		"properties": fields, "required": required, "additionalProperties": false, "result": m.ResultSchema()}
}

// ResultSchema returns the JSON Schema of the method's result.
func (m *Method) ResultSchema() *jsonschema.Schema {
	one := &jsonschema.Schema{}
	for _, t := range m.types {
		one.AnyOf = append(one.AnyOf, t.schema())
	}
	if len(one.AnyOf) == 1 {
		one = one.AnyOf[0]
	}
	switch all := (&jsonschema.Schema{Type: "array", Items: one}); m.shape {
	case array:
		return all
	case oneOrAll:
		return &jsonschema.Schema{AnyOf: []*jsonschema.Schema{one.CloneSchemas(), all}}
	}
	return one
}

// schema describes a document with its common fields.
func (t documentType) schema() *jsonschema.Schema {
	s := objectSchema(t.typ, t.kind)
	s.Properties["v"] = constant(1)
	s.Properties["warnings"] = &jsonschema.Schema{Type: "array", Items: &jsonschema.Schema{Type: "string"}}
	s.PropertyOrder = slices.Concat([]string{"v"}, s.PropertyOrder, []string{"warnings"})
	s.Required = append([]string{"v"}, s.Required...)
	switch t.typ {
	case reflect.TypeFor[sessionapi.Events]():
		s.Properties["events"].Items = anyEvent()
	case reflect.TypeFor[sessionapi.Asides]():
		s.Properties["events"].Items.Properties["event"] = anyEvent()
	}
	return s
}

func anyEvent() *jsonschema.Schema {
	s := &jsonschema.Schema{Type: "object"}
	for _, k := range sessionapi.EventKinds {
		s.AnyOf = append(s.AnyOf, EventSchema(k))
	}
	return s
}

// EventSchema returns the JSON Schema of one kind of event.
func EventSchema(k sessionapi.EventKind) *jsonschema.Schema {
	s := objectSchema(reflect.TypeOf(k.Document), k.Name)
	s.Title, s.Description = k.Name, k.About
	if k.Fields != nil {
		s.PropertyOrder = slices.Concat([]string{"kind", "seq", "at"}, k.Fields)
		maps.DeleteFunc(s.Properties,
			func(name string, _ *jsonschema.Schema) bool { return !slices.Contains(s.PropertyOrder, name) })
	}
	return s
}

// customTypes returns the types whose JSON form differs from their Go structure.
func customTypes() map[reflect.Type]*jsonschema.Schema {
	return map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[sessionapi.Millis](): {Types: []string{"null", "integer"}, Description: "Unix milliseconds"},
		reflect.TypeFor[json.RawMessage]():   {Type: "object"},
		reflect.TypeFor[[]byte]():            {Type: "string", ContentEncoding: "base64"},
	}
}

// objectSchema describes a struct with the field "kind" in front.
func objectSchema(t reflect.Type, name string) *jsonschema.Schema {
	s, err := jsonschema.ForType(t, &jsonschema.ForOptions{TypeSchemas: customTypes()})
	if err != nil {
		panic(err) // a test describes every type in the table
	}
	allowNewFields(s)
	s.Properties["kind"] = constant(name)
	s.PropertyOrder = append([]string{"kind"}, s.PropertyOrder...)
	s.Required = append([]string{"kind"}, s.Required...)
	return s
}

func constant(value any) *jsonschema.Schema { return &jsonschema.Schema{Const: &value} }

// allowNewFields lets documents of later versions pass validation.
func allowNewFields(s *jsonschema.Schema) {
	if s == nil {
		return
	}
	if s.Properties != nil {
		s.AdditionalProperties = nil
	}
	allowNewFields(s.AdditionalProperties)
	allowNewFields(s.Items)
	for _, p := range s.Properties {
		allowNewFields(p)
	}
}
