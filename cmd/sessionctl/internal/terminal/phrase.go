package terminal

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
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
// stdin is a terminal. Numbers, line breaks and other text are ignored, so that what init printed or the app saved can
// be pasted back. A text without exactly one valid phrase is returned as it is, for service.CheckPhrase to explain.
// Errors: wrong usage if nobody can be asked, Invalid for a file that cannot be read or is
// too long.
func (t *Terminal) ReadPhrase(file string) (string, error) {
	asks := !t.NoInput && render.IsTerminal(t.In)
	switch {
	case file == "-" && !asks:
		return readWords(t.In, "stdin")
	case file != "" && file != "-":
		f, err := t.Process.Open(file)
		if err != nil {
			return "", fault.Wrap(fault.Invalid, "read recovery phrase", err)
		}
		defer f.Close()
		return readWords(f, file)
	case !asks:
		e := cli.Usage("the recovery phrase is needed: --words-file FILE, or --words-file - for stdin")
		e.Needs = []string{"--words-file", "phrase.txt"}
		return "", e
	}
	fmt.Fprintln(t.Err, "Type the 24 words of the recovery phrase, in order; an empty line ends it.")
	typed, blanks := "", 0
	lines := bufio.NewScanner(t.In)
	fmt.Fprint(t.Err, " 1> ")
	for len(typed) <= phrase.MaxInput && lines.Scan() {
		typed += lines.Text() + "\n"
		blanks++
		if strings.TrimSpace(lines.Text()) != "" {
			blanks = 0
		}
		pending, detectsPaste := inputPending(t.In)
		if pending { // the rest of a paste, which must not reach the shell
			continue
		}
		if phraseEnded(typed, blanks, detectsPaste) {
			break
		}
		fmt.Fprintf(t.Err, "%2d> ", len(phrase.Split(typed))+1)
	}
	return wordsIn(typed), lines.Err()
}

// phraseEnded reports whether the prompt has all its input, which ends with a number of empty lines.
func phraseEnded(typed string, blanks int, detectsPaste bool) bool {
	if _, err := phrase.Decode(typed); err == nil || errors.As(err, new(*phrase.AmbiguousError)) {
		return true
	}
	words := phrase.Split(typed)
	others := slices.DeleteFunc(slices.Clone(words), phrase.IsWord)
	if len(others) > len(words)/2 && !detectsPaste { // the phrase may follow a title and an empty line
		return blanks > 1
	}
	return blanks > 0 || len(words) >= phrase.Words
}

// wordsIn returns the phrase in a text, or else the text.
func wordsIn(text string) string {
	entropy, err := phrase.Decode(text)
	if err != nil {
		return text
	}
	defer entropy.Wipe()
	return phrase.Encode(entropy)
}

// MaxPhraseBytes limits the input for a phrase.
const MaxPhraseBytes = phrase.MaxInput

func readWords(r io.Reader, name string) (string, error) {
	op := "read recovery phrase from " + name
	b, err := io.ReadAll(io.LimitReader(r, MaxPhraseBytes+1))
	if err != nil {
		return "", fault.Wrap(fault.Invalid, op, err)
	}
	if len(b) > MaxPhraseBytes {
		return "", fault.New(fault.Invalid, op, "longer than %d bytes: give only the part with the words",
			MaxPhraseBytes)
	}
	text, err := input.Text(b)
	if err != nil {
		return "", fault.Wrap(fault.Invalid, op, err)
	}
	return wordsIn(string(text)), nil
}
