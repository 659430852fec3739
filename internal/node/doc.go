// Package node assembles a node. It reads the configuration and the identity, connects cluster.Node to the
// onion relay, and serves both to peers and clients, together with an ops listener and an admin socket. No
// other package imports both cluster and onionrouter.
//
// New validates and starts nothing. Run owns every goroutine and returns when they have ended. StartEmbedded
// runs a whole cluster in one process, for swarmd dev, the demo, benchmarks and tests.
package node
