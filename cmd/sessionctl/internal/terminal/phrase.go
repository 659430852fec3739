package terminal

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

// WritePhrase prints a recovery phrase for copying by hand: numbered, four words to a line.
func WritePhrase(w io.Writer, st render.Style, text string) {
	words := strings.Fields(text)
	for i := 0; i < len(words); i += 4 {
		var b strings.Builder
		for j := i; j < min(i+4, len(words)); j++ {
			fmt.Fprintf(&b, "  %s %-10s", st.Dim(fmt.Sprintf("%2d.", j+1)), words[j])
		}
		fmt.Fprintln(w, strings.TrimRight(b.String(), " "))
	}
}

// ReadPhrase reads a recovery phrase from a file, from stdin with "-", or from a prompt when file is empty or
// stdin is a terminal. Numbers and line breaks between the words are ignored, so that what init printed can
// be pasted back. Errors: wrong usage if nobody can be asked, Invalid for a file that cannot be read or is
// too long.
func (t *Terminal) ReadPhrase(file string) (string, error) {
	asks := !t.NoInput && render.IsTerminal(t.In)
	switch {
	case file == "-" && !asks:
		return readWords(t.In)
	case file != "" && file != "-":
		f, err := t.Process.Open(file)
		if err != nil {
			return "", fault.Wrap(fault.Invalid, "read recovery phrase", err)
		}
		defer f.Close()
		return readWords(f)
	case !asks:
		e := cli.Usage("the recovery phrase is needed: --words-file FILE, or --words-file - for stdin")
		e.Needs = []string{"--words-file", "phrase.txt"}
		return "", e
	}
	fmt.Fprintln(t.Err, "Type the 24 words of the recovery phrase, in order; an empty line ends it.")
	typed := ""
	lines := bufio.NewScanner(t.In)
	for count := 0; count < phrase.Words; count = len(phrase.Split(typed)) {
		fmt.Fprintf(t.Err, "%2d> ", count+1)
		if !lines.Scan() || strings.TrimSpace(lines.Text()) == "" {
			break
		}
		typed += lines.Text() + "\n"
	}
	if err := lines.Err(); err != nil {
		return "", err
	}
	return strings.Join(phrase.Split(typed), " "), nil
}

// MaxPhraseBytes limits the input for a phrase. It is far more than 24 numbered words need.
const MaxPhraseBytes = 4096

func readWords(r io.Reader) (string, error) {
	b, err := io.ReadAll(io.LimitReader(r, MaxPhraseBytes+1))
	if err != nil {
		return "", fault.Wrap(fault.Invalid, "read recovery phrase", err)
	}
	if len(b) > MaxPhraseBytes {
		return "", fault.New(fault.Invalid, "read recovery phrase", "longer than %d bytes, so it is not "+
			"a recovery phrase",
			MaxPhraseBytes)
	}
	return strings.Join(phrase.Split(string(input.Text(b))), " "), nil
}
