package chat

import (
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"charm.land/lipgloss/v2"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/yamlfile"
)

// config is the content of chat.yaml.
type config struct {
	Keys    map[action][]string `yaml:"keys"`
	Colours map[string]string   `yaml:"colours"`
}

// ReadConfig applies a chat.yaml to the default keys and colours. Errors: Invalid, listing the valid names.
func ReadConfig(r io.Reader) (Keys, Theme, error) {
	keys, theme := DefaultKeys(), DefaultTheme()
	var c config
	if err := yamlfile.Decode(r, &c); err != nil {
		return nil, nil, fault.Wrap(fault.Invalid, "read keys and colours", err)
	}
	var problems []string
	for _, does := range slices.Sorted(maps.Keys(c.Keys)) {
		for i, typed := range c.Keys[does] {
			name, ok := keyName(typed)
			if !ok {
				problems = append(problems, "keys: "+string(does)+": unknown key "+strconv.Quote(typed)+
					"; want one such as x, ctrl+g, alt+enter or f4")
			}
			c.Keys[does][i] = name
		}
		if !keys.set(does, c.Keys[does]) {
			problems = append(problems,
				"keys: unknown action "+string(does)+"; want one of "+strings.Join(keys.names(), ", "))
		}
	}
	taken := slices.Concat(slices.Collect(maps.Values(c.Keys))...)
	for does, defaults := range yieldingKeys {
		if _, set := c.Keys[does]; !set {
			keys.set(does, slices.DeleteFunc(slices.Clone(defaults), func(k string) bool {
				return slices.Contains(taken, k)
			}))
		}
	}
	problems = append(problems, keys.twice()...)
	for _, part := range slices.Sorted(maps.Keys(c.Colours)) {
		style, ok := styleOf(c.Colours[part])
		if _, known := theme[part]; !known {
			problems = append(problems, "colours: unknown element "+part+"; want one of "+
				strings.Join(slices.Sorted(maps.Keys(theme)), ", "))
		} else if !ok {
			problems = append(problems, "colours: "+part+": want a colour ("+strings.Join(colours, ", ")+
				", 0 to 255, #rrggbb), bold, faint, underline, reverse")
		}
		theme[part] = style
	}
	if len(problems) > 0 {
		return nil, nil, fault.New(fault.Invalid, "read keys and colours", "%s", strings.Join(problems, "\n"))
	}
	return keys, theme, nil
}

// set gives an action other keys, and reports whether there is such an action.
func (k Keys) set(does action, keys []string) (ok bool) {
	for _, p := range k {
		for i := range p.bindings {
			if p.bindings[i].does == does {
				p.bindings[i].keys, ok = keys, true
			}
		}
	}
	return ok
}

func (k Keys) names() (out []string) {
	for _, p := range k {
		for _, b := range p.bindings {
			out = append(out, string(b.does))
		}
	}
	return out
}

// twice reports keys that are bound to two actions.
func (k Keys) twice() (problems []string) {
	for _, p := range k[1:] {
		does := map[string]action{}
		for _, b := range slices.Concat(k[everywhere].bindings, p.bindings) {
			for _, key := range b.keys {
				if other, there := does[key]; there && other != b.does {
					problems = append(problems, "keys: "+key+" is both "+string(other)+" and "+string(b.does))
				}
				does[key] = b.does
			}
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}

// colours are the names of the first colours of every terminal, in their order.
var colours = []string{"black", "red", "green", "yellow", "blue", "magenta", "cyan", "white"}

var colourNumber = regexp.MustCompile(`^(#[0-9a-fA-F]{6}|[01]?[0-9]{1,2}|2[0-4][0-9]|25[0-5])$`)

// styleOf parses a colour and text attributes.
func styleOf(words string) (s lipgloss.Style, ok bool) {
	for w := range strings.FieldsSeq(words) {
		switch i := slices.Index(colours, w); {
		case i >= 0:
			s = s.Foreground(lipgloss.Color(strconv.Itoa(i)))
		case colourNumber.MatchString(w):
			s = s.Foreground(lipgloss.Color(w))
		case w == "bold":
			s = s.Bold(true)
		case w == "faint":
			s = s.Faint(true)
		case w == "underline":
			s = s.Underline(true)
		case w == "reverse":
			s = s.Reverse(true)
		default:
			return s, false
		}
	}
	return s, true
}
