// Package sealedfile encrypts and decrypts files in authenticated chunks.
//
// A Writer turns a stream into encrypted chunks, which can be stored and fetched individually and in any
// order. Open authenticates one chunk and its position. A Reader returns the whole file and verifies its
// digest at the end.
//
//	w := sealedfile.NewWriter(key, out)
//	io.Copy(w, file)
//	size, digest, err := w.Finish()
//
// Files are padded, so the chunks reveal little about their size. Nonces are chunk numbers, so a key must
// encrypt only one file. The package is pure. Format: docs/internals/formats/devices.md, section 7.7.
package sealedfile
