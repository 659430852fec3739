// Package overlay writes the -overlay file that gives the local Go a seeded scheduler. It patches copies of Go's sources
// (patches.go), and adds the files below _added.
//
// In a program that is built with it, one seed fixes the order of the goroutines in a synctest bubble, the choices of
// select, the order of timers and maps, and all random numbers, including those of crypto/rand. Such a program is only
// for tests, and does not start without a seed. It runs parallel tests one after another, and exits if it opens a socket
// or starts a process.
//
// An upset holds a goroutine back where it uses a lock or a channel. It either lets all other goroutines go first, or
// stalls the goroutine in fake time.
//
// The program must be built with -trimpath, and reads these variables:
//
//	REPLAY_SEED      a positive number
//	REPLAY_ODDS      about one operation in so many is upset; without it, none
//	REPLAY_STALL     the longest stall, in nanoseconds; without it, none
//	REPLAY_NESTED    1 resumes the goroutines that let others go first in reverse order; without it, in any order
//	REPLAY_PRODUCT   only files whose path has this prefix are upset,
//	REPLAY_IGNORED   unless the path contains one of these comma-separated strings
//	REPLAY_UPSETS    allows only so many upsets, and prints the last with its call stack
//	REPLAY_STEPS     1 prints each switch between goroutines
//
// It writes lines that begin with "replay: " to standard error. Among them is a hash of the trace so far, at the end of
// each bubble and in a crash.
package overlay
