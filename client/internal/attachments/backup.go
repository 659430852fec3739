package attachments

import (
	"bytes"
	"context"
	"io"
	"os"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sealedfile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// SealedSize returns the bytes that a file takes in the profile.
func SealedSize(f store.MessageFile) int64 { return sealedSize(f.Size) }

// Identify returns the reference name of a message's file, and the bytes that it takes in the profile.
func Identify(f *bodyv1.Attachment) (reference store.FileID, size int64) {
	return referenceOf(f), sealedSize(f.GetSize())
}

// attachmentOf returns the description of a file in its message. Errors: NotFound, those of the store.
func (c *Attachments) attachmentOf(f store.MessageFile) (*bodyv1.Attachment, error) {
	var m store.Message
	if err := c.core.View(func(tx *store.Tx) error {
		m, _ = tx.MessageAt(f.Seq)
		return tx.Err()
	}); err != nil {
		return nil, err
	}
	body, _ := content.DecodeBody(m.Body)
	for _, a := range content.Attachments(body) {
		if content.ValidAttachment(a) && referenceOf(a) == f.Reference {
			return a, nil
		}
	}
	return nil, fault.New(fault.NotFound, "find file", "its message is gone")
}

// OpenSealed opens a complete file of the profile as it is stored. Errors: NotFound, those of the store and the file
// system.
func (c *Attachments) OpenSealed(ctx context.Context, f store.MessageFile) (*os.File, error) {
	a, err := c.attachmentOf(f)
	if err != nil {
		return nil, err
	}
	path := c.locate(ctx, a)
	if path == "" {
		return nil, fault.New(fault.NotFound, "read file", "it is not on this device")
	}
	in, err := os.Open(path)
	return in, onDisk("read file", err)
}

// RestoreSealed writes a sealed file from pieces of step bytes, which read returns, and verifies it. It continues an
// interrupted call. Errors: ErrNoRoom, NotFound (its message is gone), Corrupt, read's, those of the file system.
func (c *Attachments) RestoreSealed(ctx context.Context, f store.MessageFile, step int64,
	read func(at int64) ([]byte, error)) error {
	a, err := c.attachmentOf(f)
	if err != nil {
		return err
	}
	var first int64
	if info, err := os.Stat(c.partPath(f.Name)); err == nil {
		first = info.Size() / step * step
	}
	if SealedSize(f)-first > c.Room() {
		return ErrNoRoom
	}
	for at := first; at < SealedSize(f); at += step {
		piece, err := read(at)
		if err != nil {
			return err
		}
		if err := c.WriteSealed(f.Name, piece, at); err != nil {
			return err
		}
	}
	if err := c.withPart(f.Name, (*os.File).Sync); err != nil {
		return err
	}
	if c.locate(ctx, a) != "" || ctx.Err() != nil {
		return ctx.Err()
	}
	if err := os.Remove(c.partPath(f.Name)); err != nil {
		return onDisk("restore file", err)
	}
	if first > 0 { // a power cut may have left holes
		return c.RestoreSealed(ctx, f, step, read)
	}
	return fault.New(fault.Corrupt, "restore file", "it is not the file that its message names")
}

// fromBackup fetches the missing chunks from the backup. It returns expired if the backup cannot supply them.
func (d *fetching) fromBackup(ctx context.Context, expired error) error {
	in, err := d.c.Hooks.OpenBackup(ctx, d.id)
	for i := 0; err == nil && i < len(d.here); i++ {
		if !d.has(i) {
			err = d.copyChunk(in, i)
		}
	}
	switch fault.KindOf(err) {
	case fault.NotFound, fault.Corrupt, fault.Denied, fault.Invalid:
		return expired
	}
	return err
}

func (d *fetching) copyChunk(in io.ReaderAt, i int) error {
	size, at := d.file.GetSize(), int64(i)*sealedfile.SealedSize
	sealed := make([]byte, sealedfile.Length(size, i))
	if _, err := in.ReadAt(sealed, at); err != nil {
		return err
	}
	if _, err := sealedfile.Open(d.key, size, i, bytes.Clone(sealed)); err != nil {
		return err
	}
	return d.storeChunk(i, sealed)
}
