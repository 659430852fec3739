package node

import (
	"bytes"
	"os"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/text/yamlfile"
)

// WithWeb returns the configuration file at path with its web settings replaced by web. Other settings and their
// comments stay. Without an endpoint the section is left out. Errors: Invalid.
func WithWeb(path string, web webgate.Config) ([]byte, error) {
	op := "edit " + path
	f, err := os.Open(path)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	defer f.Close()
	var root yaml.Node
	if err := yamlfile.Decode(f, &root); err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	top := &root
	if root.Kind == yaml.DocumentNode {
		top = root.Content[0]
	}
	if top.Kind != yaml.MappingNode {
		return nil, fault.New(fault.Invalid, op, "it is not a mapping of settings")
	}
	for i := len(top.Content) - 2; i >= 0; i -= 2 {
		if key := top.Content[i].Value; key == "web" || strings.HasPrefix(key, "web.") {
			top.Content = slices.Delete(top.Content, i, i+2)
		}
	}
	if web.Enabled() {
		section, c := &yaml.Node{Kind: yaml.MappingNode}, Config{Web: web}
		for _, k := range Keys() {
			name, inWeb := strings.CutPrefix(k.Name, "web.")
			if !inWeb || reflect.DeepEqual(c.Value(k), k.Default) {
				continue
			}
			key, value := yamlText(name), new(yaml.Node)
			key.HeadComment = k.Doc
			if err := value.Encode(c.Value(k)); err != nil {
				return nil, fault.Wrap(fault.Invalid, op, err)
			}
			section.Content = append(section.Content, key, value)
		}
		top.Content = append(top.Content, yamlText("web"), section)
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := encoder.Encode(&root); err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	return out.Bytes(), nil
}
