package disk

import "os"

// ReadAround returns the contents of a file up to 1 GiB, with zeros in place of the blocks that the disk cannot read. It
// returns nil if the file cannot be opened.
func ReadAround(path string) []byte {
	const block, maxSize, tries = 4 << 10, 1 << 30, 3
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
	for at := 0; at < len(b); at += block {
		for range tries {
			if _, err := f.ReadAt(b[at:min(at+block, len(b))], int64(at)); err == nil {
				break
			}
		}
	}
	return b
}
