// Package account implements an account's cryptography: the keys derived from the recovery phrase, generation
// certificates, day keys, device groups, message encryption and linking.
//
// A State is the secret state of one device. Create makes an account and its first device. NewDevice makes a
// device that joins by LinkRequest, which another device approves with Rotate, or by Recover, which the
// phrase signs. Create, Rotate and Recover produce a Change: one atomic request to the account's mailbox.
// Every device then finds it in the certificate log (LearnCerts) and adopts it (Adopt). Seal and Open encrypt
// messages between accounts, SealCopy and SealDocument those between an account's devices.
//
// The package is pure: time is an argument and randomness an io.Reader, except where crypto/hpke draws its
// own. A State is not safe for concurrent use. After every call that changes it, the caller must write the
// output of Marshal to disk, encrypted, before acting on the result.
//
// Messages are never encrypted to a long-term key: without a valid day key, Seal fails. Formats and key
// schedule: docs/internals/formats, sections 5 to 7.
package account
