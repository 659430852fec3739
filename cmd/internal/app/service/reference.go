//go:build !js

package service

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

const referenceHead = `# API reference

The daemon's [methods](#methods), their [results](#results) and the [events](#events).
[The daemon](daemon.md) explains how to call them. "sessionctl schema" prints this page, and
"sessionctl schema NAME" prints the JSON Schema of a method or an event.

Each method does what the command of the same name does, so "sessionctl help group add" explains group.add.

- Required parameters are bold. A parameter with "..." takes one value or an array. Strings, numbers and
  booleans are converted into each other as needed.
- A peer is a contact's name, an account ID (05...), a group (#name or 03...), or "me".
- A message is an ID, its first seven or more digits, ID@AUTHOR, "last" or "last:PEER".
- Use absolute paths, and RFC 3339 for times: the daemon has its own directory and time zone.
- A token needs scope admin unless the method says otherwise. "Limited" marks the methods that a token for
  some conversations can call.

Every method also takes these parameters:

`

// WriteReference writes docs/reference/api.md.
func WriteReference(w io.Writer) {
	fmt.Fprint(w, referenceHead)
	writeParams(w, CommonParams)
	fmt.Fprint(w, "\n## Methods\n")
	results := map[string]documentType{}
	for _, m := range Methods() {
		var kinds []string
		for _, t := range m.types {
			results[t.kind], kinds = t, append(kinds, "`"+t.kind+"`")
		}
		shape := map[shape]string{array: "an array of ", oneOrAll: "one, or an array of several: "}[m.shape]
		fmt.Fprintf(w, "\n### %s\n%s.\nResult: %s%s.\n", m.Name, m.Summary, shape, strings.Join(kinds, " or "))
		if m.Scope != ScopeAdmin {
			fmt.Fprintf(w, "Scope %s%s.", m.Scope, m.exceptions(m.allowed))
			if m.allowedLimited != nil {
				fmt.Fprintf(w, " Limited%s.", m.exceptions(m.allowedLimited))
			}
			fmt.Fprintln(w)
		}
		if len(m.Params) > 0 {
			fmt.Fprintln(w)
			writeParams(w, m.Params)
		}
	}
	fmt.Fprint(w,
		"\n## Results\n\nEach has the fields v and kind, and warnings if there are any. Fields marked "+
			"? can be absent. Times are\nUnix milliseconds, or null.\n\n")
	for _, kind := range slices.Sorted(maps.Keys(results)) {
		line := "`" + kind + "`: " + fieldList(objectSchema(results[kind].typ, kind))
		fmt.Fprintf(w, "- %s\n", strings.Join(render.Wrap(line, 108), "\n  "))
	}
	fmt.Fprint(w, "\n## Events\n\nevents.read, hooks and GET /events deliver these. Ignore kinds and fields "+
		"that you do not know.\n")
	for _, k := range sessionapi.EventKinds {
		fmt.Fprintf(w, "\n### Event %s\n%s\n\n", k.Name, strings.Join(render.Wrap(k.About, 110), "\n"))
		writeFields(w, EventSchema(k))
	}
}

// exceptions names the method's parameters that are not in allowed.
func (m *Method) exceptions(allowed []string) string {
	var names []string
	for _, p := range m.Params {
		if !slices.Contains(allowed, p.Name) {
			names = append(names, p.Name)
		}
	}
	if names == nil {
		return ""
	}
	return ", except with " + strings.Join(names, ", ")
}

func writeParams(w io.Writer, params []Param) {
	for _, p := range params {
		name := p.Name
		if p.Many {
			name += "..."
		}
		if p.Required {
			name = "**" + name + "**"
		}
		writeItem(w, name, p.Type, p.Help)
	}
}

func writeItem(w io.Writer, name, typ, help string) {
	line := strings.TrimSuffix(fmt.Sprintf("%s (%s): %s", name, typ, help), ": ")
	fmt.Fprintf(w, "- %s\n", strings.Join(render.Wrap(line, 108), "\n  "))
}

// writeFields lists an object's fields, other than "kind", with their types and descriptions.
func writeFields(w io.Writer, s *jsonschema.Schema) {
	for _, name := range s.PropertyOrder[1:] {
		field := s.Properties[name]
		typ := cmp.Or(field.Type, strings.Join(field.Types, " or "))
		if nested := nestedFields(field); nested != "" {
			typ = nested
		}
		writeItem(w, optional(s, name), typ, field.Description)
	}
}

// fieldList names an object's fields, other than "kind", in one line.
func fieldList(s *jsonschema.Schema) string {
	var names []string
	for _, name := range s.PropertyOrder {
		if s.Properties[name].Const == nil {
			names = append(names, strings.TrimSpace(optional(s, name)+" "+nestedFields(s.Properties[name])))
		}
	}
	return strings.Join(names, ", ")
}

// nestedFields describes an object as {fields} and an array as [item]. It returns "" for other types.
func nestedFields(s *jsonschema.Schema) string {
	switch {
	case s.Items != nil:
		return "[" + cmp.Or(nestedFields(s.Items), s.Items.Type) + "]"
	case len(s.Properties) > 0:
		return "{" + fieldList(s) + "}"
	}
	return ""
}

func optional(s *jsonschema.Schema, name string) string {
	if slices.Contains(s.Required, name) {
		return name
	}
	return name + "?"
}
