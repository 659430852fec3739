package rpc

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// linkTimeout bounds fetching the cluster file that a link names, once a node is connected.
const linkTimeout = 10 * time.Second

// FollowLink fetches the cluster file from the link's nodes and checks it against the link. Errors:
// Unavailable.
func FollowLink(ctx context.Context, link directory.Link, dial DialFunc) (*directory.ClusterFile, error) {
	file, err := AskNodes(ctx, link.Bootstrap, dial,
		func(ctx context.Context, conn grpc.ClientConnInterface) (*directory.ClusterFile, error) {
			ctx, cancel := context.WithTimeout(ctx, linkTimeout)
			defer cancel()
			file, err := FetchClusterFile(ctx, conn)
			if err != nil {
				return nil, err
			}
			return file, link.Accept(file)
		})
	if err == nil {
		return file, nil
	}
	const op = "follow cluster link"
	var addrs []string
	for _, b := range link.Bootstrap {
		addrs = append(addrs, Dialable(b.ClientAddrs)...)
	}
	if len(addrs) == 0 {
		return nil, fault.New(fault.Unavailable, op, "it names no node with a web endpoint; ask for a new link")
	}
	// A closed port is the most common failure. Give only the cause of the first address's error.
	why, _, _ := strings.Cut(err.Error(), "\n")
	_, unreached := errors.AsType[connectError](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(ctx.Err(), context.DeadlineExceeded):
		why = "timed out"
	case unreached:
		why = strings.TrimSpace(why[strings.LastIndex(why, ": ")+1:])
	default:
		return nil, fault.Wrap(fault.Unavailable, op, err)
	}
	return nil, fault.New(fault.Unavailable, op, "no connection to %q: %s", strings.Join(addrs, ", "), why)
}

// connectError is a failure to connect to a node, as opposed to a failed call.
type connectError struct{ error }

func (e connectError) Unwrap() error { return e.error }

// askStagger is how long a node has to accept a connection before the next one is dialed too.
const askStagger = 300 * time.Millisecond

// AskNodes calls the nodes in turn, as a Download, and returns the first successful result.
func AskNodes[T any](ctx context.Context, nodes []directory.Bootstrap, dial DialFunc,
	ask func(context.Context, grpc.ClientConnInterface) (T, error)) (answer T, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		node   directory.Bootstrap
		answer T
		err    error
	}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(b directory.Bootstrap) bool {
		return len(Dialable(b.ClientAddrs)) == 0
	})
	results := make(chan result, len(nodes))
	var trip atomic.Int64 // a third of the first connection's time: TCP, TLS and HTTP/2 take one round trip each
	download := Download{Trip: func() time.Duration { return time.Duration(trip.Load()) }}
	try := func(b directory.Bootstrap) (r result) {
		began := time.Now()
		conn, err := Connect(ctx, b.NodeID, b.ClientAddrs, dial)
		if err != nil {
			return result{err: connectError{fault.Wrap(fault.Unavailable, "", err)}}
		}
		defer conn.Close()
		trip.CompareAndSwap(0, int64(time.Since(began)/3))
		r.node = b
		r.err = download.Call(ctx, conn, func(ctx context.Context) (err error) {
			r.answer, err = ask(ctx, conn)
			return err
		})
		return r
	}
	err = fault.New(fault.Unavailable, "ask cluster", "it names no nodes")
	var dialed time.Time
	for asked, failed := 0, 0; failed < len(nodes); {
		if asked < len(nodes) && time.Since(dialed) >= askStagger && download.Due(dialed) {
			b := nodes[asked]
			asked, dialed = asked+1, time.Now()
			go func() { results <- try(b) }()
		}
		select {
		case <-time.After(DownloadPoll):
		case r := <-results:
			if r.err == nil {
				return r.answer, nil
			}
			if errors.Is(r.err, ErrNoFaster) { // its next turn is longer
				nodes = append(nodes, r.node)
			}
			if !errors.Is(err, fault.ErrVersion) { // a version error is more useful than a connection error
				err = r.err
			}
			failed, dialed = failed+1, time.Time{}
		}
	}
	return answer, err
}
