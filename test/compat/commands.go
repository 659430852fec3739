package compat

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Commands returns every command of a tree under its name and aliases, hidden ones too, with the numbers of
// arguments it accepts, and every flag with its type and shorthand.
func Commands(root *cobra.Command) Surface {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	s := Surface{}
	addCommand(s, root.Name(), root)
	return s
}

func addCommand(s Surface, path string, c *cobra.Command) {
	s.Add("command " + path)
	for n := 0; n <= 4 && c.Runnable() && !c.HasSubCommands(); n++ {
		if c.ValidateArgs(slices.Repeat([]string{"x"}, n)) == nil {
			s.Add("command "+path, fmt.Sprintf("args=%d", n))
		}
	}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		entry := "flag " + path + " --" + f.Name
		s.Add(entry, f.Value.Type())
		if f.Shorthand != "" {
			s.Add(entry, "-"+f.Shorthand)
		}
		if c.PersistentFlags().Lookup(f.Name) != nil {
			s.Add(entry, "inherited")
		}
	})
	for _, sub := range c.Commands() {
		for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
			addCommand(s, path+" "+name, sub)
		}
	}
}
