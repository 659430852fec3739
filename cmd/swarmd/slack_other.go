//go:build !linux

package main

// raiseTimerSlack has nothing to set here.
func raiseTimerSlack() {}
