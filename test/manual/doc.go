// Package manual checks the documentation against itself and the source: links, paths in messages and comments, the
// app's labels, limits and known faults. The tests of cmd/sessionctl, cmd/swarmd and test/e2e check its commands.
package manual
