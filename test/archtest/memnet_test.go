package archtest

import (
	"go/ast"
	"go/token"
	"regexp"
	"testing"
)

func TestOnlyTestsImportFakes(t *testing.T) {
	for _, p := range load(t) {
		simulates := p.is("internal/testkit/swarmtest") || p.is("test/starlingtest") || p.is(parts+"/wan")
		if !simulates && p.imports("internal/lab/memnet") {
			t.Errorf("%s imports internal/lab/memnet: programs reach nodes through real sockets", p.rel())
		}
		if !under(p.rel(), "internal/testkit", "test") {
			deny(t, p, "only tests use the test kit", module+"/internal/testkit/")
		}
		if p.imports("internal/testkit/hostile") {
			t.Errorf("%s imports internal/testkit/hostile: only tests put a liar into a node", p.rel())
		}
		if p.imports("internal/calling/turnbridge/turntest") {
			t.Errorf("%s imports internal/calling/turnbridge/turntest: the only clients of a bridge are browsers", p.rel())
		}
		if p.imports("internal/node/webpush/pushtest") {
			t.Errorf("%s imports internal/node/webpush/pushtest: programs send to real push services", p.rel())
		}
		if p.imports("cluster/clustertest") {
			t.Errorf("%s imports cluster/clustertest: programs keep mailboxes on nodes", p.rel())
		}
	}
}

// Package machinenet keeps tests in fake time off the machine's network, which works only if nothing bypasses it.
func TestClientsAndNodesReachTheNetworkThroughMachinenet(t *testing.T) {
	direct := regexp.MustCompile(`^net\.(Dial.*|Listen(Config|Packet|TCP|UDP|IP)?|Lookup.*|Resolve.*|DefaultResolver)$`)
	allowed := map[string]bool{
		"internal/node/admin.go net.Dialer":                      true, // a Unix socket
		"internal/node/parts.go net.Listen":                      true, // a Unix socket
		"cluster/internal/gossip/session.go net.DefaultResolver": true, // LookupPort, which sends no query
	}
	for _, p := range load(t) {
		if !under(p.rel(), "client", "cluster", "onionrouter", "internal") ||
			under(p.rel(), "internal/transport/machinenet", "internal/transport/ports") {
			continue
		}
		eachFile(t, p, p.GoFiles, func(name string, f *ast.File, fset *token.FileSet) {
			ast.Inspect(f, func(n ast.Node) bool {
				if use := nameOf(n); direct.MatchString(use) && !allowed[p.rel()+"/"+name+" "+use] {
					t.Errorf("%s: %s reaches the machine's network from fake time: use internal/transport/machinenet",
						fset.Position(n.Pos()), use)
				}
				return true
			})
		})
	}
}
