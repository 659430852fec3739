package refs

import (
	"errors"
	"strings"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
)

// List resolves arguments that may each list several names, separated by commas or semicolons. An argument that is a name as
// a whole, such as "Meyer, Carol", is not split.
func List[T any](args []string, find func(string) (T, error)) (all []T, err error) {
	for _, arg := range args {
		isList := strings.ContainsFunc(arg, separatesNames)
		// A link would be found in the whole list, and hide the other names.
		if _, hasLink := ident.PastedLink(arg, "starling:"); !isList || !hasLink {
			found, err := find(arg)
			if err == nil {
				all = append(all, found)
				continue
			}
			e, described := errors.AsType[*cli.Error](err)
			if ambiguous := described && e.Exit == cli.ExitUsage && len(e.Meant) > 1; ambiguous || !isList {
				return nil, err
			}
		}
		for name := range strings.FieldsFuncSeq(arg, separatesNames) {
			if name = strings.TrimSpace(name); name == "" {
				continue
			}
			found, err := find(name)
			if err != nil {
				return nil, err
			}
			all = append(all, found)
		}
	}
	if len(all) == 0 && len(args) > 0 {
		return nil, cli.Usage("%q names nobody", strings.Join(args, " "))
	}
	return all, nil
}

func separatesNames(r rune) bool { return strings.ContainsRune(",;\n，、،", r) }
