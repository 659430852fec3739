package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"unicode"

	"github.com/spf13/cobra"
)

// failing is a place that takes nothing.
type failing struct{ error }

func (f failing) Write([]byte) (int, error) { return 0, f.error }

func TestUnwritableOutputIsAnError(t *testing.T) {
	for _, tc := range []struct {
		name  string
		cause error
		want  string
	}{
		{"full disk", syscall.ENOSPC,
			"error: the output could not be written: no space left on device [OUT-100]\n"},
		{"who read it has left", &os.PathError{Op: "write", Path: "|1", Err: syscall.EPIPE}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for _, args := range [][]string{{"version"}, {"nest", "--help"}} {
				var errs bytes.Buffer
				got := Main(t.Context(), testTree(nil), args, nil, failing{tc.cause}, &errs)
				if got != ExitFailed || errs.String() != tc.want {
					t.Errorf("%s: got exit %d and %q, want %d and %q", args, got, errs.String(), ExitFailed,
						tc.want)
				}
			}
		})
	}
}

func TestOutputStopsAfterAFailedWrite(t *testing.T) {
	var got bytes.Buffer
	full := io.ErrShortWrite
	out := NewOutput(writes{&got, &full})
	if _, err := out.Write([]byte("a")); !errors.Is(err, full) {
		t.Errorf("got %v, want %v", err, full)
	}
	full = nil
	if _, err := out.Write([]byte("b")); err == nil || got.Len() > 0 || out.Err() == nil {
		t.Errorf("after a gap: got %v and %q, want an error and nothing", err, got.String())
	}
}

// writes passes on what it is given unless err is set.
type writes struct {
	io.Writer
	err *error
}

func (w writes) Write(b []byte) (int, error) {
	if *w.err != nil {
		return 0, *w.err
	}
	return w.Writer.Write(b)
}

// TestNothingFromOthersIsPrintedRaw sends each character that a terminal acts on, or that nobody sees,
// through every way in which a command prints.
func TestNothingFromOthersIsPrintedRaw(t *testing.T) {
	var hidden []rune
	for _, table := range []*unicode.RangeTable{unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp} {
		for r := rune(0); r <= unicode.MaxRune; r++ {
			if unicode.Is(table, r) && !unicode.Is(unicode.Prepended_Concatenation_Mark, r) && r != '\n' &&
				r != '\t' {
				hidden = append(hidden, r)
			}
		}
	}
	name := string(hidden)
	tool := func() *cobra.Command {
		root := &cobra.Command{Use: "tool", Long: "about " + name}
		root.PersistentFlags().Bool("json", false, "")
		root.AddCommand(&cobra.Command{Use: "show", RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintln(cmd.OutOrStdout(), name)
			fmt.Fprintln(cmd.ErrOrStderr(), name)
			e := Fail("show "+name, errors.New(name), "tool show "+name)
			e.List = []string{name}
			return e
		}, ValidArgs: []string{"a" + name}})
		return root
	}
	for _, args := range [][]string{{"show"}, {"show", "--json"}, {"__complete", "show", ""}, {"--help"},
		{name}} {
		var out, errs bytes.Buffer
		Main(t.Context(), tool(), args, nil, &out, &errs)
		for _, printed := range []string{out.String(), errs.String()} {
			i := strings.IndexFunc(printed, func(r rune) bool { return slices.Contains(hidden, r) })
			if i >= 0 {
				t.Errorf("%.20q: %+q is printed", args, printed[i:min(len(printed), i+8)])
			}
		}
		if out.Len()+errs.Len() == 0 {
			t.Errorf("%.20q: nothing is printed", args)
		}
	}
}
