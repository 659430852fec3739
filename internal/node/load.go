package node

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/hbollon/go-edlib"
	"github.com/knadh/koanf/v2"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/yamlfile"
)

// EnvPrefix is the prefix of the environment variables that a node reads.
const EnvPrefix = "SWARMD_"

// EnvConfig names the configuration file.
const EnvConfig = EnvPrefix + "CONFIG"

// Layers are the sources of a configuration, in increasing priority: defaults, File, Env, Flags.
type Layers struct {
	File  string            // path of a yaml file; "" for none
	Env   []string          // in the form of os.Environ; only non-empty SWARMD_* variables are used
	Flags map[string]string // dotted names as typed; lists separated by commas
}

// Loaded is a configuration together with where each value came from.
type Loaded struct {
	Config Config
	Source map[string]string // key name: "default", "file PATH", "env NAME" or "flag --NAME"
	// Ignored lists variables with EnvPrefix that match no key. They are not errors, because Kubernetes sets
	// SWARMD_SERVICE_HOST and others for a service named swarmd.
	Ignored []string
}

// Problems lists all errors of a configuration. Its kind is Invalid.
type Problems []string

func (p Problems) Error() string {
	if len(p) == 1 {
		return p[0]
	}
	return fmt.Sprintf("%d problems: %s", len(p), strings.Join(p, "; "))
}

// Is makes Problems a fault of kind Invalid.
func (p Problems) Is(target error) bool { return target == error(fault.Invalid) }

func envName(key string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// Load merges the layers. It reports every unknown name and unreadable value at once, together with what
// Validate finds, as Problems. A file that is named but absent is NotFound.
func Load(l Layers) (*Loaded, error) {
	keys := Keys()
	merged := koanf.New(".")
	out := &Loaded{Source: make(map[string]string)}
	var problems Problems
	for _, k := range keys {
		_ = merged.Set(k.Name, k.Default)
		out.Source[k.Name] = "default"
	}
	apply := func(source func(Key) string, values map[string]any) {
		for _, k := range keys {
			v, ok := values[k.Name]
			if !ok {
				continue
			}
			typed, err := convert(v, k.Default)
			if err != nil {
				problems = append(problems, fmt.Sprintf("%s: %v (%s)", k.Name, err, source(k)))
				continue
			}
			_ = merged.Set(k.Name, typed)
			out.Source[k.Name] = source(k)
		}
	}

	file, unknown, err := readFile(l.File, keys)
	if err != nil {
		return nil, err
	}
	problems = append(problems, unknown...)
	apply(func(Key) string { return "file " + l.File }, file)

	env, ignored := readEnv(l.Env, keys)
	out.Ignored = ignored
	apply(func(k Key) string { return "env " + k.Env }, env)

	flags := make(map[string]any)
	for name, v := range l.Flags {
		flags[name] = v
	}
	apply(func(k Key) string { return "flag --" + k.Name }, flags)

	if err := merged.Unmarshal("", &out.Config); err != nil {
		return nil, fault.Wrap(fault.Internal, "read configuration", err)
	}
	base := ""
	if l.File != "" {
		base = filepath.Dir(l.File)
	}
	out.Config.resolve(base, out.Source)
	problems = append(problems, out.Config.Validate()...)
	if len(problems) > 0 {
		return out, problems
	}
	return out, nil
}

// readFile returns the flattened values of a yaml file.
func readFile(path string, keys []Key) (map[string]any, Problems, error) {
	if path == "" {
		return nil, nil, nil
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fault.New(fault.NotFound, "read configuration", "%s does not exist", path)
	}
	if err != nil {
		return nil, nil, fault.Wrap(fault.Invalid, "read configuration", err)
	}
	defer f.Close()
	var tree map[string]any
	if err := yamlfile.Decode(f, &tree); err != nil {
		return nil, nil, fault.Wrap(fault.Invalid, "read configuration "+path, err)
	}
	values := flatten(tree)
	var problems Problems
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.ContainsFunc(keys, func(k Key) bool { return k.Name == name }) {
			problems = append(problems, fmt.Sprintf("%s: unknown key%s (file %s)", name,
				didYouMean(name, keys), path))
		}
	}
	return values, problems, nil
}

func readEnv(environ []string, keys []Key) (values map[string]any, ignored []string) {
	values = make(map[string]any)
	for _, kv := range environ {
		name, v, _ := strings.Cut(kv, "=")
		if !strings.HasPrefix(name, EnvPrefix) || name == EnvConfig {
			continue
		}
		i := slices.IndexFunc(keys, func(k Key) bool { return k.Env == name })
		if i < 0 {
			ignored = append(ignored, name)
		} else if v != "" {
			values[keys[i].Name] = v
		}
	}
	return values, ignored
}

// flatten names the values of each section by their dotted keys. No key lies deeper, and koanf would take a gigabyte
// of memory to flatten the deepest nesting that package yaml accepts.
func flatten(tree map[string]any) map[string]any {
	values := make(map[string]any)
	for name, v := range tree {
		section, _ := v.(map[string]any)
		if len(section) == 0 {
			values[name] = v
		}
		for key, v := range section {
			values[name+"."+key] = v
		}
	}
	return values
}

// didYouMean returns ": did you mean x?" for the nearest key, or "".
func didYouMean(name string, keys []Key) string {
	best, dist := "", 4
	for _, k := range keys {
		if d := edlib.OSADamerauLevenshteinDistance(name, k.Name); d < dist {
			best, dist = k.Name, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf(", did you mean %s?", best)
}

// resolve makes the paths from the file and the defaults relative to base, and fills in derived values.
func (c *Config) resolve(base string, source map[string]string) {
	for name, p := range map[string]*string{
		"cluster_file": &c.ClusterFile, "data_dir": &c.DataDir, "identity_file": &c.IdentityFile,
		"join_file": &c.JoinFile, "marker_file": &c.MarkerFile,
		"secret_file": &c.SecretFile, "admin_socket": &c.AdminSocket,
		"web.cert": &c.Web.Cert, "web.key": &c.Web.Key, "web.acme_roots": &c.Web.ACMERoots, "web.app_dir": &c.Web.AppDir,
	} {
		src := source[name]
		fromFile := strings.HasPrefix(src, "file ") || src == "default"
		if *p != "" && fromFile && !filepath.IsAbs(*p) {
			*p = filepath.Join(base, *p)
		}
	}
	c.fill()
}

// Value returns the value of a key of c.
func (c *Config) Value(k Key) any { return reflect.ValueOf(*c).FieldByIndex(k.index).Interface() }
