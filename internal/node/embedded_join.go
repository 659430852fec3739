package node

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/netfault"
)

// Join adds a node to the running cluster, as an operator does with a join token, and returns its number once
// it is ready. host is its network in a cluster that has Hosts, nil in one on loopback.
func (e *Embedded) Join(ctx context.Context, host Host) (int, error) {
	_, c, _, err := e.operator()
	if err != nil {
		return 0, err
	}
	token, err := newJoinToken(introduce(c), time.Now().Add(time.Hour))
	if err != nil {
		return 0, err
	}
	err = e.Submit(ctx, cluster.Order{Verb: cluster.Admit, Ticket: cluster.JoinTicket{
		Key: token.Ticket.Signing().Public(), Until: token.Until, Nodes: 1}})
	if err != nil {
		return 0, err
	}
	e.mu.Lock()
	i := len(e.members)
	plan := Plan{Out: e.dir}
	j := Joining{Site: Site{Out: plan.NodeDir(i + 1), Host: "127.0.0.1", embedded: true},
		Token: token, File: e.file}
	if host != nil {
		j.Host, j.Port = host.IP(), clientPort
	}
	m, err := e.newcomer(ctx, j, host)
	if err == nil {
		e.members = append(e.members, m)
	}
	e.mu.Unlock()
	if err != nil {
		return 0, err
	}
	if err := m.start(); err != nil {
		return 0, err
	}
	return i, m.waitReady(ctx)
}

func (e *Embedded) newcomer(ctx context.Context, j Joining, host Host) (*member, error) {
	c, err := j.config()
	if err != nil {
		return nil, err
	}
	file, err := j.clusterFile(ctx)
	if err != nil {
		return nil, err
	}
	if err := newcomer(j.Out, c, file, j.Token); err != nil {
		return nil, err
	}
	var under netfault.Network
	if host != nil {
		under = host
	}
	return newMember(filepath.Join(j.Out, "swarmd.yaml"), e.cfg, netfault.Over(under))
}

// Order submits an order about node i. Errors: those of cluster.Node.Operate.
func (e *Embedded) Order(ctx context.Context, verb cluster.Verb, i int) error {
	return e.Submit(ctx, cluster.Order{Verb: verb, Node: e.member(i).id})
}

// RemoveNodes removes nodes as swarmd node remove does, at a running node that stays. Errors: those of
// cluster.RemoveNodes.
func (e *Embedded) RemoveNodes(ctx context.Context, lost bool, nodes ...int) error {
	admin, err := ReadIdentity(filepath.Join(e.dir, AdminKeyFile))
	if err != nil {
		return err
	}
	r := cluster.Removal{Lost: lost}
	for _, i := range nodes {
		r.Nodes = append(r.Nodes, e.member(i).id)
	}
	for i, m := range e.all() {
		if life := m.run(); life != nil && !slices.Contains(nodes, i) {
			if c, err := life.node.running(); err == nil {
				return cluster.RemoveNodes(ctx, c, admin, r, func(*cluster.RemovalPlan) {})
			}
		}
	}
	return fault.New(fault.Unavailable, "remove nodes", "no other node is running")
}

// AcceptCopy restarts a swarm from node i's copy. Errors: those of cluster.Node.AcceptCopy.
func (e *Embedded) AcceptCopy(ctx context.Context, i int, swarm ident.SwarmID) error {
	r := e.member(i).run()
	if r == nil {
		return fault.New(fault.NotFound, "accept copy", "node %d is not running", i)
	}
	c, err := r.node.running()
	if err == nil {
		_, err = c.AcceptCopy(ctx, swarm, false)
	}
	return err
}

// Submit signs an order and submits it to the first running node. Errors: those of cluster.Node.Operate.
func (e *Embedded) Submit(ctx context.Context, o cluster.Order) error {
	_, c, admin, err := e.operator()
	if err != nil {
		return err
	}
	o.Cluster, o.Serial = e.file.ID, e.orders.next()
	return submitAcrossElection(ctx, c.Operate, cluster.SignOrder(admin, o))
}
