// Package bench measures a cluster with real clients: delivery latency, store throughput, file transfers,
// groups and failover. Each benchmark returns a document of package sessionapi and prints nothing.
package bench
