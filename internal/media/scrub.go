package media

import (
	"bytes"
	"cmp"
	"io"
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
)

const (
	// maxHeader limits the part of a container that is held in memory, in bytes.
	maxHeader = 32 << 20
	// maxPatches limits the number of places that are overwritten in one file.
	maxPatches = 1 << 19
	// maxReads limits the boxes, chunks and pages that are examined in one file.
	maxReads = 1 << 21
)

// Scrubbed is a container whose metadata is overwritten as it is read.
type Scrubbed struct {
	Data  io.Reader
	Size  int64
	Found []string // the kinds of metadata that were removed; empty if the file is unchanged
	Left  string   // a part that can hold a location and was kept, such as "subtitles"; "": none
}

// Scrub removes the metadata of a HEIC, AVIF, MP4, MOV, M4A, Ogg or WAV file. Everything else keeps its
// offset, so no index needs to change. Errors: Invalid, those of r.
func Scrub(r io.ReaderAt, size int64) (Scrubbed, error) {
	s := &scrubber{r: r, size: size}
	switch head := s.read(0, min(size, HeadSize)); {
	case isISO(head):
		s.iso()
	case has(head, 0, "OggS"):
		s.ogg()
	case IsWAV(head):
		s.wav()
	default:
		s.fail("unknown format")
	}
	slices.SortFunc(s.patches, func(a, b patch) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(s.patches); i++ {
		if s.patches[i-1].end() > s.patches[i].at {
			s.fail("its parts overlap")
		}
	}
	if s.patches = slices.DeleteFunc(s.patches, s.changesNothing); len(s.patches) == 0 && s.size == size {
		s.findings = nil
	} else if s.findings == nil {
		s.note(foundOther)
	}
	if s.err != nil {
		return Scrubbed{}, s.err
	}
	return Scrubbed{Data: &patched{r: io.NewSectionReader(r, 0, s.size), patches: s.patches}, Size: s.size,
		Found: s.findings, Left: s.left}, nil
}

// A scrubber collects the patches for one file. After an error its methods do nothing.
type scrubber struct {
	r       io.ReaderAt
	size    int64 // without trailing data
	patches []patch
	held    int64 // bytes in patches
	reads   int
	findings
	left string
	err  error
}

// A patch replaces n bytes with data, followed by zeros.
type patch struct {
	at, n int64
	data  []byte
}

func (p patch) end() int64 { return p.at + p.n }

// apply changes b, which holds the file's bytes from offset at.
func (p patch) apply(b []byte, at int64) {
	if from, to := max(p.at, at), min(p.end(), at+int64(len(b))); from < to {
		part := b[from-at : to-at]
		clear(part)
		copy(part, p.data[min(from-p.at, int64(len(p.data))):])
	}
}

func (s *scrubber) fail(why string) {
	if s.err == nil {
		s.err = fault.New(fault.Invalid, "remove metadata", "%s", why)
	}
}

func (s *scrubber) inside(at, n int64) bool {
	if at < 0 || n < 0 || at > s.size || n > s.size-at {
		s.fail("the file is incomplete")
	}
	return s.err == nil
}

// read returns n bytes at an offset, or nil after an error.
func (s *scrubber) read(at, n int64) []byte {
	if n > maxHeader {
		s.fail("its header is too large")
	}
	s.reads++
	if s.reads > maxReads {
		s.fail("it has too many parts")
	}
	if !s.inside(at, n) {
		return nil
	}
	b := make([]byte, n)
	if got, err := s.r.ReadAt(b, at); got < len(b) {
		s.err = err
		return nil
	}
	return b
}

func (s *scrubber) overwrite(at, n int64, data []byte) {
	if s.held += int64(len(data)); len(s.patches) == maxPatches || s.held > 2*maxHeader {
		s.fail("it has too many parts")
	}
	if s.inside(at, n) && n > 0 {
		s.patches = append(s.patches, patch{at, n, data})
	}
}

// truncate drops the bytes from an offset on.
func (s *scrubber) truncate(at int64) {
	if at < s.size {
		s.note(foundTrailer)
		s.size = at
	}
}

func (s *scrubber) changesNothing(p patch) bool {
	const block = 64 << 10
	for at := p.at; at < p.end(); at += block {
		before := s.read(at, min(block, p.end()-at))
		after := slices.Clone(before)
		p.apply(after, at)
		if before == nil || !bytes.Equal(before, after) {
			return false
		}
	}
	return true
}

// patched applies sorted patches to the bytes of r.
type patched struct {
	r       io.Reader
	at      int64
	patches []patch
}

// Read implements io.Reader. Errors: those of r.
func (r *patched) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	end := r.at + int64(n)
	for len(r.patches) > 0 && r.patches[0].at < end {
		r.patches[0].apply(b[:n], r.at)
		if r.patches[0].end() > end {
			break
		}
		r.patches = r.patches[1:]
	}
	r.at = end
	return n, err
}

// wav turns all chunks but the audio's into padding.
func (s *scrubber) wav() {
	for at := int64(12); at < s.size && s.err == nil; {
		if s.size-at < 8 {
			s.truncate(at)
			return
		}
		head := s.read(at, 8)
		if head == nil {
			return
		}
		name, n := string(head[:4]), int64(le.Uint32(head[4:]))
		switch {
		case name == "data" && (n == 0 || n > s.size-at-8): // written to a pipe: the size is unknown
			return
		case n > s.size-at-8:
			s.truncate(at)
		case !slices.Contains([]string{"fmt ", "fact", "data", "cue ", "smpl"}, name):
			s.note(foundComments)
			s.overwrite(at, 8+n, append([]byte("JUNK"), head[4:]...))
		}
		at += 8 + n + n&1
	}
}
