package history

import "golang.org/x/crypto/cryptobyte"

// Files announces file data in the mailbox that Manifest.Files returns for this record's chunk.
type Files struct {
	Chunks uint32 // number of chunks of pieces in that mailbox, indexed from 0
	Size   uint64 // bytes of all pieces
}

// Piece is a part of a file in its stored form, encrypted with the key from its message.
type Piece struct {
	File [16]byte // derived from its key
	At   uint64   // offset of Data in the encrypted file
	Data []byte
}

// pieceSize is the size in bytes of a piece's record without its data.
const pieceSize = 1 + 3 + 16 + 8

// Room returns how many bytes of a file the next piece can have, 0 for none.
func (p *Packer) Room() int { return max(p.limit-len(p.out)-pieceSize, 0) }

// Piece adds c and reports whether it fits.
func (p *Packer) Piece(c *Piece) bool { return p.add(kindPiece, c.encode()) }

// Files adds f and reports whether it fits.
func (p *Packer) Files(f *Files) bool { return p.add(kindFiles, f.encode()) }

func (c *Piece) encode() []byte {
	var b cryptobyte.Builder
	b.AddBytes(c.File[:])
	b.AddUint64(c.At)
	b.AddBytes(c.Data)
	return b.BytesOrPanic()
}

func (c *Piece) decode(s cryptobyte.String) bool {
	if !s.CopyBytes(c.File[:]) || !s.ReadUint64(&c.At) || c.At > maxOrder {
		return false
	}
	c.Data = s
	return true
}

func (f *Files) encode() []byte {
	var b cryptobyte.Builder
	b.AddUint32(f.Chunks)
	b.AddUint64(f.Size)
	return b.BytesOrPanic()
}

func (f *Files) decode(s cryptobyte.String) bool {
	return s.ReadUint32(&f.Chunks) && f.Chunks <= MaxChunks && s.ReadUint64(&f.Size) && f.Size <= maxOrder &&
		s.Empty()
}
