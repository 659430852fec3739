// Package history defines the format in which a device sends its messages and contacts' state to a new device
// of the account. It exists for Starling's own commands, and has no stable API. A manifest is sent encrypted between the devices;
// chunks of records are stored in a one-time mailbox, under a key that only the manifest provides.
//
// A sender makes a Manifest, fills a Packer with records until it is full, and seals each body as a chunk:
//
//	p := history.NewPacker(history.ChunkTarget)
//	p.Message(&m) // false: full
//	body, err := m.Seal(rand.Reader, account, index, last, p.Bytes())
//
// A receiver opens chunks with the same Manifest and iterates over the records with Read. Later the devices compare
// their records by a Summary, and send those that differ in the same way.
//
// The package is pure: randomness is an argument. Formats: docs/internals/formats/devices.md, sections 7.5 and 7.8.
package history
