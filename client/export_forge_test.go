package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/sealedfile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// ForgeFile stores data under the key of another file, and returns an attachment for Sharing. With falseDigest
// it also claims the other file's digest.
func (c *Client) ForgeFile(ctx context.Context, of Attachment, data []byte, falseDigest bool) (Attachment, error) {
	var sealed bytes.Buffer
	w := sealedfile.NewWriter(private.KeyOf([32]byte(of.file.GetKey())), &sealed)
	w.Write(data)
	size, digest, _ := w.Finish()
	seed, _ := private.Draw(rand.Reader)
	key := sealedfile.MailboxKey(seed, 0)
	box := onetime.Box{Mailbox: ident.MailboxID(key.Public()), Key: key, Authority: sealedfile.Authority(seed, 0),
		Purpose: core.PurposeFile, TTL: 3600}
	err := box.Open(ctx, c.core)
	for i, chunk := range slices.Collect(slices.Chunk(sealed.Bytes(), sealedfile.SealedSize)) {
		if err == nil {
			err = box.Put(ctx, c.core, sealedfile.ChunkKey(i), chunk)
		}
	}
	f := &bodyv1.Attachment{Mailboxes: [][]byte{box.Mailbox[:]}, Key: of.file.GetKey(), Digest: digest[:],
		Name: "forged", Size: size}
	if falseDigest {
		f.Digest = of.file.GetDigest()
	}
	return Attachment{file: f}, err
}

// Sharing returns m with a reference to another message's upload, as release 0.7 forwards a file.
func (m Outgoing) Sharing(a Attachment) Outgoing {
	m.files = append(m.files, a.file)
	return m
}
