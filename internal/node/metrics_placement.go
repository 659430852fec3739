package node

import "github.com/starling-swarm/starling/cluster"

var (
	descUnsafe      = desc("placement_unsafe", "nodes, zones or operators whose loss stops a swarm or the directory", "domain")
	descUnconfirmed = desc("placement_unconfirmed_nodes", "nodes whose operator, zone and weight await an admin's confirmation")
)

func collectPlacement(out samples, p Placement) {
	unsafe := map[string]int{cluster.NodeDomain: 0, cluster.ZoneDomain: 0, cluster.OperatorDomain: 0}
	for _, w := range p.CannotLose {
		if w.Slots > 0 || w.Directory {
			unsafe[w.Kind]++
		}
	}
	for domain, n := range unsafe {
		out.gauge(descUnsafe, float64(n), domain)
	}
	out.gauge(descUnconfirmed, float64(p.Unconfirmed))
}
