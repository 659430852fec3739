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

- Parameters and the fields of events are strings unless they name another type.
- Required parameters are bold. A parameter with "..." takes one value or an array. Strings, numbers and
  booleans are converted into each other as needed.
- A peer is a contact's name, an account ID (05...), a group (#name or 03...), or "me".
- A message is an ID, its first seven or more digits, ID@AUTHOR, "last" or "last:PEER".
- Use absolute paths, and RFC 3339 for times: the daemon has its own directory and time zone.
- A token needs scope admin unless the method says otherwise. "Limited" marks the methods that a token for
  some conversations can call.

Every method also takes these parameters:

`

const resultsHead = `
## Results

Each has the fields v and kind, and warnings if there are any. Fields marked ? can be absent. Times are
Unix milliseconds, or null. A kind within a list stands for the fields that are listed for that kind.

`

const eventsHead = `
## Events

events.read, hooks and GET /events deliver these. Ignore kinds and fields that you do not know. Every event has
kind and these fields:

`

const (
	// leastSharedHelp is the length in bytes from which a description that several methods share is printed only once.
	leastSharedHelp = 32
	// leastSharedFields is the number of fields from which a list refers to another list instead of repeating it.
	leastSharedFields = 4
)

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
			writeMethodParams(w, m)
		}
	}
	writeResults(w, results)
	writeEvents(w)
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

// writeMethodParams lists a method's parameters. It only names those that another method describes.
func writeMethodParams(w io.Writer, m *Method) {
	var own []Param
	shared := map[string][]string{}
	for _, p := range m.Params {
		if other := describedBy(p); other != nil && other != m {
			shared[other.Name] = append(shared[other.Name], paramName(p))
		} else {
			own = append(own, p)
		}
	}
	writeParams(w, own)
	for _, method := range slices.Sorted(maps.Keys(shared)) {
		anchor := strings.ReplaceAll(method, ".", "")
		writeBullet(w, fmt.Sprintf("%s: see [%s](#%s)", strings.Join(shared[method], ", "), method, anchor))
	}
}

// describedBy returns the method under which the reference describes p: of those that take it, the first with the most
// parameters. It returns nil if the description is short enough to repeat.
func describedBy(p Param) *Method {
	if len(p.Help) < leastSharedHelp {
		return nil
	}
	same := func(q Param) bool { return paramName(q) == paramName(p) && q.Type == p.Type && q.Help == p.Help }
	var best *Method
	for _, m := range Methods() {
		if !slices.ContainsFunc(m.Params, same) {
			continue
		}
		if best == nil || len(m.Params) > len(best.Params) {
			best = m
		}
	}
	return best
}

func writeParams(w io.Writer, params []Param) {
	for _, p := range params {
		writeBullet(w, describeItem(paramName(p), p.Type, p.Help))
	}
}

func paramName(p Param) string {
	name := p.Name
	if p.Many {
		name += "..."
	}
	if p.Required {
		name = "**" + name + "**"
	}
	return name
}

// describeItem describes a parameter or a field.
func describeItem(name, typ, help string) string {
	if typ != "string" {
		name += " (" + typ + ")"
	}
	return strings.TrimSuffix(name+": "+help, ": ")
}

func writeBullet(w io.Writer, text string) {
	fmt.Fprintf(w, "- %s\n", strings.Join(render.Wrap(text, 108), "\n  "))
}

func writeResults(w io.Writer, results map[string]documentType) {
	fmt.Fprint(w, resultsHead)
	kinds := slices.Sorted(maps.Keys(results))
	schemas := map[string]*jsonschema.Schema{}
	known := fieldLists{}
	for _, kind := range kinds {
		schemas[kind] = objectSchema(results[kind].typ, kind)
		if list := spelledOut(schemas[kind]); known[list] == "" {
			known[list] = kind
		}
	}
	events := map[string]string{}
	for _, k := range sessionapi.EventKinds {
		events[k.Name] = spelledOut(EventSchema(k))
	}
	for _, kind := range kinds {
		list := known.list(schemas[kind], kind)
		if events[kind] == "seq, at, "+spelledOut(schemas[kind]) {
			list = fmt.Sprintf("the fields of [the event](#event-%s), without seq and at", strings.ReplaceAll(kind, ".", ""))
		}
		writeBullet(w, "`"+kind+"`: "+list)
	}
}

// writeEvents describes the events. It states once the fields with which all of them begin, and those that one takes from another.
func writeEvents(w io.Writer) {
	kinds := sessionapi.EventKinds
	fields := make([][]string, len(kinds))
	for i, k := range kinds {
		fields[i] = describeFields(EventSchema(k))
	}
	common := fields[0]
	for _, f := range fields {
		for !beginsWith(f, common) {
			common = common[:len(common)-1]
		}
	}
	fmt.Fprint(w, eventsHead)
	for _, field := range common {
		writeBullet(w, field)
	}
	for i, k := range kinds {
		fmt.Fprintf(w, "\n### Event %s\n%s\n\n", k.Name, strings.Join(render.Wrap(k.About, 110), "\n"))
		stated := common
		for j, earlier := range fields[:i] {
			if len(earlier)-len(common) >= leastSharedFields && beginsWith(fields[i], earlier) {
				writeBullet(w, "all fields of the event "+kinds[j].Name)
				stated = earlier
				break
			}
		}
		for _, field := range fields[i][len(stated):] {
			writeBullet(w, field)
		}
	}
}

func beginsWith(list, prefix []string) bool {
	return len(list) >= len(prefix) && slices.Equal(list[:len(prefix)], prefix)
}

// describeFields returns an object's fields, other than "kind", with their types and descriptions.
func describeFields(s *jsonschema.Schema) []string {
	var items []string
	for _, name := range s.PropertyOrder[1:] {
		field := s.Properties[name]
		typ := cmp.Or(fieldLists{}.nested(field), field.Type, strings.Join(field.Types, " or "))
		items = append(items, describeItem(optional(s, name), typ, field.Description))
	}
	return items
}

// fieldLists maps lists of fields, as spelledOut returns them, to the kinds of result that can stand for them.
type fieldLists map[string]string

// spelledOut names all fields of an object, other than "kind", in one line.
func spelledOut(s *jsonschema.Schema) string { return strings.Join(fieldLists{}.fields(s), ", ") }

// list names an object's fields in one line. If they begin with those of a known kind other than self, it names that kind instead.
func (known fieldLists) list(s *jsonschema.Schema, self string) string {
	full := fieldLists{}.fields(s)
	short := known.fields(s)
	for n := len(full); n >= leastSharedFields; n-- {
		if kind := known[strings.Join(full[:n], ", ")]; kind != "" && kind != self {
			short = slices.Replace(short, 0, n, "`"+kind+"`")
			break
		}
	}
	return strings.Join(short, ", ")
}

// fields returns an object's fields, other than "kind", each with its nested ones.
func (known fieldLists) fields(s *jsonschema.Schema) []string {
	var names []string
	for _, name := range s.PropertyOrder {
		if s.Properties[name].Const == nil {
			names = append(names, strings.TrimSpace(optional(s, name)+" "+known.nested(s.Properties[name])))
		}
	}
	return names
}

// nested describes an object as {fields} and an array as [item]. It returns "" for other types.
func (known fieldLists) nested(s *jsonschema.Schema) string {
	switch {
	case s.Items != nil:
		return "[" + cmp.Or(known.nested(s.Items), s.Items.Type) + "]"
	case len(s.Properties) > 0:
		return "{" + known.list(s, "") + "}"
	}
	return ""
}

func optional(s *jsonschema.Schema, name string) string {
	if slices.Contains(s.Required, name) {
		return name
	}
	return name + "?"
}
