//go:build !unix

package main

import "github.com/starling-swarm/starling/internal/node"

// ownLikeParent does nothing where files have no numeric owner.
func ownLikeParent(string) error { return nil }

// onHangup does nothing where there is no SIGHUP.
func onHangup(func()) (stop func()) { return func() {} }

// becomeService does nothing where there is no package.
func becomeService(node.Config) error { return nil }
