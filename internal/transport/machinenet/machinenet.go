// Package machinenet is the way from clients and nodes to the machine's own network: TCP, UDP and DNS.
//
// Its functions are those of package net, but fail with ErrFakeTime inside a testing/synctest bubble. Code in
// fake time belongs on a simulated network. If it forgot its dialer, it would otherwise send packets to
// whichever real host has the address of a simulated one.
package machinenet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

// ErrFakeTime is the error of every call that would reach the network from fake time.
var ErrFakeTime = errors.New("the machine's network is not available in fake time: pass a simulated network")

// InFakeTime reports whether the caller runs in a bubble, whose clock has no monotonic reading.
func InFakeTime() bool {
	now := time.Now()
	// The real clock has none either if it is set outside the years 1885 to 2157. A bubble starts in 2000.
	return now == now.Round(0) && now.Year() >= 2000 && now.Year() < 2157
}

// DialContext is net.Dialer.DialContext.
func DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if InFakeTime() {
		return nil, ErrFakeTime
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// Listen is net.Listen.
func Listen(network, addr string) (net.Listener, error) {
	if InFakeTime() {
		return nil, ErrFakeTime
	}
	return net.Listen(network, addr)
}

// ListenPacket is net.ListenPacket.
func ListenPacket(network, addr string) (net.PacketConn, error) {
	if InFakeTime() {
		return nil, ErrFakeTime
	}
	return net.ListenPacket(network, addr)
}

// checkLookup permits an IP address in fake time, because resolving it sends no query.
func checkLookup(host string) error {
	if _, err := netip.ParseAddr(host); err != nil && InFakeTime() {
		return ErrFakeTime
	}
	return nil
}

// LookupHost is net.Resolver.LookupHost.
func LookupHost(ctx context.Context, host string) ([]string, error) {
	if err := checkLookup(host); err != nil {
		return nil, err
	}
	return net.DefaultResolver.LookupHost(ctx, host)
}

// LookupNetIP is net.Resolver.LookupNetIP.
func LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if err := checkLookup(host); err != nil {
		return nil, err
	}
	return net.DefaultResolver.LookupNetIP(ctx, network, host)
}

// ResolveUDPAddr is net.ResolveUDPAddr.
func ResolveUDPAddr(network, addr string) (*net.UDPAddr, error) {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		if err := checkLookup(host); err != nil {
			return nil, err
		}
	}
	return net.ResolveUDPAddr(network, addr)
}
