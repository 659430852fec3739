// Package refs resolves the names, IDs and links that users type for peers, groups, members, devices and
// messages, and formats names for display. An unknown or ambiguous reference yields an error with
// suggestions.
//
// A Finder reads from an open client. The matching rules are pure functions of the names.
package refs
