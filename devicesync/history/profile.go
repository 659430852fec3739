package history

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxPicture is the size of the largest picture of an account, in bytes.
const maxPicture = 8192

// Profile holds the parts of another account's profile that Person lacks.
type Profile struct {
	Account   ident.AccountID
	PictureAt unixms.Time // when they set or removed it; 0: not known
	Picture   []byte
	// UsernameAt is when they showed the username or stopped showing one. It is 0 if the user typed it.
	UsernameAt unixms.Time
	Username   string // a claim, which the reader must compare with the name's record
}

// Profile adds r and reports whether it fits. A picture of over 8,192 bytes is left out.
func (p *Packer) Profile(r *Profile) bool {
	picture, pictureAt := r.Picture, r.PictureAt
	if len(picture) > maxPicture {
		picture, pictureAt = nil, 0
	}
	var b cryptobyte.Builder
	b.AddBytes(r.Account[:])
	// The account chooses the times, and one out of range would make the rest of the chunk unreadable.
	b.AddUint64(uint64(min(max(pictureAt, 0), maxTime)))
	b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(picture) })
	b.AddUint64(uint64(min(max(r.UsernameAt, 0), maxTime)))
	addText(&b, r.Username, maxUsername)
	return p.add(kindProfile, b.BytesOrPanic())
}

func (r *Profile) decode(s cryptobyte.String) bool {
	var picture cryptobyte.String
	if !s.CopyBytes(r.Account[:]) || !readTime(&s, &r.PictureAt) ||
		!s.ReadUint16LengthPrefixed(&picture) || len(picture) > maxPicture ||
		!readTime(&s, &r.UsernameAt) || !readText(&s, &r.Username, maxUsername) {
		return false
	}
	r.Picture = picture
	return s.Empty()
}
