// Package daemon contains the transports through which other programs use an open profile: JSON-RPC 2.0 over
// a socket, standard input and output, or HTTP. The methods themselves are those of package service.
//
// The additional method command.run is for sessionctl itself. It runs a whole command line in the process
// that holds the profile. The command reaches the streams, files and programs of the process in which it was
// typed through callbacks on the same connection, so it behaves as it would there.
package daemon
