// Package testuser runs clients in this process for the demo and the benchmarks, and records when messages
// reach them.
package testuser
