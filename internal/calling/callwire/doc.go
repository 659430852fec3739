// Package callwire implements the datagrams of calls. There are three layers:
//
//   - A [Leg] encrypts the datagrams between a client and its call relay, with the key of a [CallTicket].
//   - A [Trunk] encrypts the datagrams between two relays, with a key derived from their identities.
//   - A [Tunnel] encrypts and pads the packets between two devices, with a post-quantum key that they agree
//     on by mail. Its datagrams are the payload of the other two layers.
//
// The web app leaves its end of a tunnel to its relay, with a [Loan].
//
// The package is pure, and none of its types is safe for concurrent use. Layouts and keys: docs/internals/formats/calls.md,
// section "Calls".
package callwire
