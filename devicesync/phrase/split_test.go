package phrase

import (
	"strings"
	"testing"
)

func TestSplitReadsPhrasesAsPeopleCopyThem(t *testing.T) {
	for _, text := range []string{
		"able baby cat dog",
		"1. Able\r\n2. baby\r\n3. cat\r\n4. dog\r\n",
		"1)able 2)baby 3)cat 4)dog",
		"\ufeff“able, baby, cat, dog.”",
		"1 able\t3 cat\n2 baby\t4 dog",
		"1. able baby\n2. cat dog",
		"\x1b[2m1.\x1b[0m able \x1b[1;32mbaby\x1b[m cat dog",
		"- able\n- baby\n- cat\n- dog",
	} {
		if got := strings.Join(Split(text), " "); got != "able baby cat dog" {
			t.Errorf("%q: got %q", text, got)
		}
	}
}
