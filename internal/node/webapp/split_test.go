package webapp

import "testing"

func TestDataLeavesTheModule(t *testing.T) {
	const before, after = moduleHeader + "\x01\x02ab", "\x00\x01c"
	const data = "\x0b\x11\x02" + "\x00\x41\x02\x0b\x02xy" + "\x00\x41\xc0\x00\x0b\x03end" // at 2 and at 64
	code, memory, err := SplitModule([]byte(before + data + after))
	if want := "\x00\x00xy" + string(make([]byte, 60)) + "end"; err != nil || string(code) != before+after ||
		string(memory) != want {
		t.Errorf("got %q, %q, %v; want %q, %q", code, memory, err, before+after, want)
	}
	for n := 1; n < len(data); n++ {
		if _, _, err := SplitModule([]byte(before + data[:n])); err == nil {
			t.Errorf("a data section that ends after %d bytes was accepted", n)
		}
	}
}
