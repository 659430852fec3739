package cluster

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// journal collects a node's log.
type journal struct {
	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

// wants checks how often each pattern occurs in the lines since the last call.
func (j *journal) wants(t *testing.T, counts map[string]int) {
	t.Helper()
	j.mu.Lock()
	defer j.mu.Unlock()
	t.Logf("log:\n%s", &j.text)
	counts["[0-9a-f]{64}"] = 0
	for pattern, want := range counts {
		if got := len(regexp.MustCompile(pattern).FindAllString(j.text.String(), -1)); got != want {
			t.Errorf("got %d matches of %s, want %d", got, pattern, want)
		}
	}
	j.text.Reset()
}

// startLogging starts signers named host-0 and so on, with one swarm and empty journals.
func startLogging(t *testing.T, nodes int) (*testCluster, map[*testNode]*journal) {
	journals := make([]journal, nodes)
	c := startForPhotos(t, nodes, func(i int, cfg *Config) {
		cfg.Name = fmt.Sprint("host-", i)
		cfg.Logger = slog.New(slog.NewTextHandler(&journals[i], nil))
	})
	c.network.Shape(memnet.Quality{Delay: 5 * time.Millisecond})
	time.Sleep(time.Minute)
	logs := make(map[*testNode]*journal)
	for i, n := range c.nodes {
		logs[n] = &journals[i]
		logs[n].wants(t, map[string]int{"unreachable": 0})
	}
	return c, logs
}

func TestAbsentNodeCostsFewLines(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, logs := startLogging(t, 3)
		replicas := c.replicasOf(newMailbox("any"))
		gone, name := replicas[0], replicas[0].cfg.Name
		gone.crash()
		time.Sleep(12 * time.Minute)
		leader := c.replicasOf(newMailbox("any"))[0].cfg.Name
		for _, n := range replicas[1:] {
			logs[n].wants(t, map[string]int{
				`"leader has changed" swarm=1 leader=` + leader:                        1,
				`"node is unreachable" peer=` + name:                                   1,
				`"node is declared dead" peer=` + name:                                 1,
				`still unreachable" peer=` + name + ` for=10m\d+s failed_checks=3\d\d`: 1,
				"level=(WARN|ERROR)":                                                   2,
			})
		}
		gone.start()
		time.Sleep(time.Minute)
		logs[replicas[1]].wants(t, map[string]int{`"node has returned" peer=` + name + " after=12m": 1})

		gone.crash()
		replicas[2].crash()
		time.Sleep(5 * time.Minute)
		logs[replicas[1]].wants(t, map[string]int{"node is unreachable": 2, "level=(WARN|ERROR)": 2})
	})
}

func TestSignersLogOrdersAndMovesOnce(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, logs := startLogging(t, 4)
		at, founder, bob := c.nodes[0].node, signingKeyOf("admin"), signingKeyOf("bob")
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(30 * time.Second)
		}
		admins, _ := at.Admins()
		charter := directory.Charter{Keys: append(admins.Keys, directory.AdminKey{Name: "bob", Key: bob.Public()})}
		charter.Votes = []directory.Signature{charter.Vote(c.file.ID, directory.AdminSigner, founder)}
		must(at.Amend(t.Context(), &charter))
		invite := admission.Change{Verb: admission.Invite, Cluster: c.file.ID, Subject: signingKeyOf("invitation").Public(),
			Time: unixms.Of(time.Now().Add(time.Hour)), Uses: 1, Text: "grandma"}
		must(at.Enroll(t.Context(), invite.Sign(bob)))
		drained := c.replicasOf(newMailbox("any"))[1]
		must(c.order(Order{Verb: Drain, Node: drained.node.ID()}))
		must(c.order(Order{Verb: Split, Slots: Transfer{From: 1}}))
		if err := c.order(Order{Verb: Revoke}); err == nil {
			t.Fatal("a token that does not exist was revoked")
		}
		for _, n := range c.nodes {
			logs[n].wants(t, map[string]int{
				"admin order": 4,
				"grandma":     0,
				`key=founder order="change admin keys" keys=founder,bob`:       1,
				`key=bob order="invite create"`:                                1,
				`key=founder order="node drain" nodes=` + drained.cfg.Name:     1,
				`move has started" swarm=1 to=host-. from=` + drained.cfg.Name: 1,
				`move has ended" swarm=1 replicas=host-.,host-.,host-.`:        1,
				`slot move has started" from_swarm=1 to_swarm=2`:               1,
				`slot move has ended" from_swarm=1 to_swarm=2`:                 1,
			})
		}

		c.nodes[1].crash()
		c.nodes[1].start()
		time.Sleep(10 * time.Second)
		logs[c.nodes[1]].wants(t, map[string]int{"admin order": 0, "move has": 0})

		c.expireAll(t, at, true)
		c.expireAll(t, at, false)
		b, err := at.OpenBackup(t.Context(), SignPermit(bob, c.file.ID, at.ID(), time.Now()))
		must(err)
		b.Close()
		logs[c.nodes[0]].wants(t, map[string]int{`key=founder order="files expire"`: 1, `key=bob order="backup save"`: 1})
	})
}

func TestLogHasBothEndsOfARepair(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, logs := startLogging(t, 2)
		n := c.nodes[1]
		uploadPhotos(t, n.node, 0, largeState, time.Hour)
		c.snapshot(t)
		n.crash()
		if err := os.Remove(n.mailFiles(t, "segments/*")[0]); err != nil {
			t.Fatal(err)
		}
		c.network.Shape(memnet.Quality{Delay: 300 * time.Millisecond})
		n.start()
		time.Sleep(5 * time.Minute)
		logs[n].wants(t, map[string]int{"repair has": 2,
			`(?s)repair has started" swarm=1 on=host-1.*repair has ended" swarm=1 on=host-1`: 1})
	})
}
