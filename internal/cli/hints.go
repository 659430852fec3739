package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/internal/text/plain"
)

// Hints are written with the bare names of the programs. Main turns them into commands that can be pasted: it
// names the program as it was started and repeats the flags that select the profile or cluster.

// InHints is the annotation of persistent flags that a hint repeats.
const InHints = "in-hints"

// maxHint is the length of the longest command line that a hint repeats.
const maxHint = 400

// Meant is a suggested replacement for a mistyped word, with a remark that distinguishes it from the others.
type Meant struct{ Word, Why string }

// Words returns suggestions without remarks.
func Words(all ...string) (out []Meant) {
	for _, w := range all {
		out = append(out, Meant{Word: w})
	}
	return out
}

// Typed returns how to start the Starling program called name in the way this process was started: with go
// run, by its path or by its name.
func Typed(name string) string {
	words := Program(name)
	if runtime.GOOS == "windows" && len(words) == 1 { // its shells share no way to quote a program
		if path := filepath.ToSlash(words[0]); plain.Arg(path) != path {
			return name
		}
		return words[0]
	}
	for i, word := range words {
		words[i] = plain.Arg(word)
	}
	return strings.Join(words, " ")
}

// Program is Typed as the arguments of a process, for starting the program without a shell.
func Program(name string) []string {
	exe, _ := os.Executable()
	if strings.Contains(exe, "go-build") && !strings.HasSuffix(exe, ".test") {
		return []string{"go", "run", "./cmd/" + name}
	}
	dir, _ := filepath.Split(os.Args[0])
	found, err := exec.LookPath(name)
	if dir == "" && errors.Is(err, exec.ErrDot) { // on Windows, shells search the working directory too
		dir = "." + string(filepath.Separator)
	}
	beside := dir + name
	if runtime.GOOS == "windows" {
		beside += ".exe"
	}
	if _, missing := os.Stat(beside); dir == "" || missing != nil || err == nil && sameFile(found, beside) {
		return []string{name}
	}
	return []string{beside}
}

// LastingPath returns the path of this program for a job or a unit. It prefers a link by which the program is found or was
// started, because a package manager keeps each version in a directory of its own.
func LastingPath() (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	return linkTo(program, filepath.Base(program), os.Args[0]), nil
}

// linkTo returns the first command that leads to program by another path, or else program.
func linkTo(program string, commands ...string) string {
	for _, command := range commands {
		path, err := exec.LookPath(command)
		if err == nil {
			path, err = filepath.Abs(path)
		}
		if err == nil && path != program && sameFile(path, program) {
			return path
		}
	}
	return program
}

func sameFile(a, b string) bool {
	x, err := os.Stat(a)
	if err != nil {
		return false
	}
	y, err := os.Stat(b)
	return err == nil && os.SameFile(x, y)
}

// typedAs is the annotation of a root command that holds the result of Typed in another process.
const typedAs = "typed-as"

// SetTyped makes hints name the program as given, for a command that was typed in another process.
func SetTyped(root *cobra.Command, program string) {
	root.Annotations = map[string]string{typedAs: program}
}

func typedRoot(root *cobra.Command) string {
	if program := root.Annotations[typedAs]; program != "" {
		return program
	}
	return Typed(root.Name())
}

// Invocation returns how to start root's program, including the flags that hints repeat.
func Invocation(root *cobra.Command) string {
	words := []string{typedRoot(root)}
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) {
		if _, repeated := f.Annotations[InHints]; f.Changed && repeated {
			words = append(words, "--"+f.Name, plain.Arg(f.Value.String()))
		}
	})
	return strings.Join(words, " ")
}

// complete turns an error's suggestions into full commands; args is the command line that failed.
func (e *Error) complete(root *cobra.Command, args []string) {
	var try []string
	again := func(args []string, why string) {
		line := typedRoot(root)
		for _, a := range args {
			if a != "--json" { // the flag identifies the caller, not the target
				line += " " + plain.Arg(a)
			}
		}
		if why != "" {
			line += "   # " + why
		}
		if len(line) <= maxHint && !strings.ContainsRune(line, plain.Mark) {
			try = append(try, line)
		}
	}
	for _, m := range e.Meant {
		other := slices.Clone(args)
		if i := e.typedAt(root, args); i >= 0 {
			other[i] = strings.Replace(args[i], e.Typed, m.Word, 1)
		} else if e.Flag != "" {
			other = append(other, "--"+e.Flag, m.Word)
		}
		again(other, m.Why)
	}
	if e.Needs != nil {
		again(slices.Concat(args, e.Needs), "")
	}
	own := Invocation(root)
	for _, t := range e.Try {
		name, rest, _ := strings.Cut(t, " ")
		switch {
		case strings.HasPrefix(t, own+" "):
		case name == root.Name():
			t = own + " " + rest
		case name == "swarmd" || name == "sessionctl":
			t = Typed(name) + " " + rest
		}
		try = append(try, strings.TrimSpace(t))
	}
	e.Try = try
}

// typedAt returns the index of the argument that holds e.Typed, either as the value of e.Flag or as a
// positional argument, or -1.
func (e *Error) typedAt(root *cobra.Command, args []string) int {
	cmd, _, err := root.Find(args)
	if err != nil {
		cmd = root
	}
	for i, a := range args {
		flag := ""
		if name, value, ok := strings.Cut(strings.TrimLeft(a, "-"), "="); strings.HasPrefix(a, "-") {
			if !ok || !strings.HasSuffix(value, e.Typed) {
				continue
			}
			flag = name
		} else if i > 0 {
			flag = takesNext(cmd, args[i-1])
		}
		if flag == e.Flag && (a == e.Typed || strings.HasSuffix(a, ":"+e.Typed) ||
			strings.HasSuffix(a, "#"+e.Typed) || strings.HasSuffix(a, "="+e.Typed)) {
			return i
		}
	}
	return -1
}

// takesNext returns the name of the flag whose value is the argument after arg; "" if arg is no such flag.
func takesNext(cmd *cobra.Command, arg string) string {
	var f *pflag.Flag
	switch {
	case strings.HasPrefix(arg, "--"):
		f = cmd.Flag(arg[2:])
	case len(arg) > 1 && arg[0] == '-':
		short := arg[len(arg)-1:]
		if f = cmd.Flags().ShorthandLookup(short); f == nil {
			f = cmd.InheritedFlags().ShorthandLookup(short)
		}
	}
	if f == nil || f.NoOptDefVal != "" {
		return ""
	}
	return f.Name
}
