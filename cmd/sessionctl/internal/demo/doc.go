// Package demo runs a short scenario with real nodes and clients in this process, and prints each step with
// its duration: messages through three relays, several devices, a node crash and a group. It counts lost and
// duplicated messages.
package demo
