// Package session opens a profile and connects it to its cluster. It handles the profile's lock and socket,
// timeouts, syncing before an operation, flushing after one, and the hints in related errors.
//
// A Session serves one profile and one goroutine. It prints nothing: progress and warnings go to a Reporter,
// and events to OnEvent.
package session
