package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestHintsAreWholeCommands(t *testing.T) {
	for _, tc := range []struct {
		name string
		args []string
		err  Error
		want []string
	}{
		{"another word", []string{"-p", "tweet", "sing", "tweet", "la la"},
			Error{Typed: "tweet", Meant: []Meant{{"tweety", "yellow"}}},
			[]string{"bird -p tweet sing tweety 'la la'   # yellow"}},
		{"behind a sign", []string{"sing", "last:twet", "x"}, Error{Typed: "twet", Meant: Words("tweet")},
			[]string{"bird sing last:tweet x"}},
		{"the value of a flag", []string{"--profile=al", "sing", "al", "x"},
			Error{Typed: "al", Flag: "profile", Meant: Words("alice")},
			[]string{"bird --profile=alice sing al x"}},
		{"a flag that was not there", []string{"sing", "a", "x"},
			Error{Typed: "default", Flag: "profile", Meant: Words("alice")},
			[]string{"bird sing a x --profile alice"}},
		{"something more", []string{"sing", "a", "x"}, Error{Needs: []string{"--yes"}},
			[]string{"bird sing a x --yes"}},
		{"where it looks", []string{"--home", "my nest", "sing", "a", "x"},
			Error{Try: []string{"bird list   # all", "bird --home 'my nest' -p b list", "swarmd dev"}},
			[]string{"bird --home 'my nest' list   # all", "bird --home 'my nest' -p b list", "swarmd dev"}},
		{"nothing that cannot be typed", []string{"sing", "a", "x\x1b"},
			Error{Needs: []string{"--yes"}}, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			root := &cobra.Command{Use: "bird"}
			root.PersistentFlags().StringP("profile", "p", "default", "")
			root.PersistentFlags().String("home", "", "")
			_ = root.PersistentFlags().SetAnnotation("home", InHints, nil)
			root.AddCommand(&cobra.Command{Use: "sing", Args: cobra.ExactArgs(2),
				RunE: func(*cobra.Command, []string) error { return &tc.err }})
			var out, errs bytes.Buffer
			Main(t.Context(), root, tc.args, nil, &out, &errs)
			var got []string
			for l := range strings.SplitSeq(errs.String(), "\n") {
				if try, ok := strings.CutPrefix(l, "try: "); ok {
					got = append(got, try)
				}
			}
			if strings.Join(got, "\n") != strings.Join(tc.want, "\n") {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
