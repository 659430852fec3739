//go:build !js

package grind

// offload returns nil, because goroutines are preempted here.
func offload(string, ...any) []byte { return nil }

// OneThread reports whether all goroutines share one thread without preemption.
const OneThread = false

// Batch is the most messages to process in one transaction, or between two calls of Yield.
const Batch = 128

// Yield lets a browser's worker handle events, such as the user's requests. The worker's file system does so by itself,
// so call it between the steps of long work that touches no file. It does nothing here.
func Yield() {}
