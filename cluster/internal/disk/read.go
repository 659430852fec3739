package disk

import "os"

// ReadAround returns the contents of a segment file, with zeros in place of the blocks that the disk cannot read. It
// returns nil if the file cannot be opened.
func ReadAround(path string) []byte {
	const block, maxSize = 4 << 10, 1 << 30
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil
	}
	b := make([]byte, min(st.Size(), maxSize))
	for at := 0; at < len(b); {
		n, _ := f.ReadAt(b[at:], int64(at))
		at += n/block*block + block
	}
	return b
}
