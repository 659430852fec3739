// Package callrelay carries the datagrams of calls: [Relay] is the node's part, and [Conn] the client's.
//
//	client ══ leg ══ relay ══ trunk ══ relay ══ leg ══ client
//
// A client obtains a ticket through an onion circuit, and opens one allocation with it. A destination is a
// node of the directory and a slot there, never a network address, and a relay sends data only to addresses
// that have answered a challenge. So a relay cannot be directed at a third party.
//
// The web app cannot send datagrams. It lends its end of each tunnel to its relay, which the page reaches by TURN, on
// the same UDP port or through the web endpoint; see package turnbridge.
//
// Legs and trunks use UDP on the number of the node's client port. Where that is blocked, the same datagrams
// travel on a TLS connection to that port. Formats: package callwire.
package callrelay
