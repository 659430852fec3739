package browser

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var keptClub = flag.String("club", "", "keep the club in `DIR`, and use the one that is there")

// A clubhouse is Alice, the admin of the Riverside Rowing Club, on a cluster of one node. The group has 400 members, with
// long names in five scripts, and a year of 20,000 messages and 500 pictures. TestClub in package client builds it.
//
// The chat is pinned and read. It ends with a run of joins, the greetings of some who joined, and these messages:
//
//	I am the Maria who coxes
//	And I am the Maria who sculls
//	The accounts for this year            a document, by "Grumpy treasurer"
//	Entries are open: https://…           a link with a preview
//	Sunrise at the boathouse              a picture
//	All the photos of the regatta         an album of 20
//	We won the cup!                       by Alice, with the reactions of 30 members
//	When shall we have the summer party?  Alice's poll, in which 200 have voted
//	Is that still the code?               quotes "The code of the gate is 1847", 10,000 messages earlier, which
//	                                      quotes "What is the code of the gate?"
//
// Only Alice has that history. Every third member has written, and the first 20 of those are her contacts. A device
// that she links also reads the real greetings from the mailbox, and can show one with its true time, after those messages.
type clubhouse struct {
	*user
	clubFacts
	maria   *user // Marias[1], an ordinary member who joined last
	cluster *node.Embedded
}

// clubFacts has the IDs of the group and of accounts.
type clubFacts struct {
	Group     string
	Phrase    string
	Members   []string  // in the order of joining; Alice is first
	Waiting   []string  // have asked to join
	Marias    [2]string // both are called Maria; the first is a contact
	Nicknamed string    // Alice calls this member "Grumpy treasurer"
	Requester string    // a member whose message request waits
}

var builtClub struct {
	once sync.Once
	dir  string
	err  error

	inUse sync.Mutex // every copy of the cluster has the same ports
}

func buildClub() {
	builtClub.dir = filepath.Join(shared.dir.Path, "club")
	if *keptClub != "" {
		builtClub.dir, builtClub.err = filepath.Abs(*keptClub)
	}
	if _, err := os.Stat(filepath.Join(builtClub.dir, "club.json")); err == nil || builtClub.err != nil {
		return
	}
	if left, _ := os.ReadDir(builtClub.dir); len(left) > 0 {
		builtClub.err = fmt.Errorf("build the club: %s has no complete club, and is not empty", builtClub.dir)
		return
	}
	build := exec.Command("go", "test", "../../client", "-count=1", "-timeout=30m", "-run", "^TestClub$", "-club", builtClub.dir)
	build.Env = append(os.Environ(), "STARLING_LONG=1")
	if out, err := build.CombinedOutput(); err != nil {
		builtClub.err = fmt.Errorf("build the club: %w\n%s", err, out)
	}
}

// newClub returns a copy of the club, whose cluster runs until the test ends. A test can have only one.
func newClub(t testing.TB) *clubhouse {
	t.Helper()
	needBrowser(t)
	setUp(t)
	builtClub.once.Do(buildClub)
	must(t, builtClub.err)
	builtClub.inUse.Lock()
	t.Cleanup(builtClub.inUse.Unlock)

	dir, err := os.MkdirTemp(shared.dir.Path, "c")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	must(t, swarmtest.CopyTree(dir, builtClub.dir))
	c := new(clubhouse)
	facts, err := os.ReadFile(filepath.Join(dir, "club.json"))
	must(t, err)
	must(t, json.Unmarshal(facts, &c.clubFacts))
	c.user = &user{t: t, home: filepath.Join(dir, "admin"), id: c.Members[0], phrase: c.Phrase}
	c.maria = &user{t: t, home: filepath.Join(dir, "maria"), id: c.Marias[1]}
	c.cluster = swarmtest.Start(t, node.EmbeddedConfig{Nodes: 1, NoOps: true, Dir: filepath.Join(dir, "cluster")}).Embedded
	if *webMode {
		c.serveApp()
	}
	return c
}

// open shows Alice's page. With -web, it waits for the history, which takes longer than any other wait may.
func (c *clubhouse) open(options ...chromedp.ExecAllocatorOption) *page {
	c.t.Helper()
	p := c.user.open(options...)
	if !*webMode {
		return p
	}
	const arriving = `document.querySelector('.history progress')`
	p.until(arriving)
	for began := time.Now(); eval[bool](p, "Boolean("+arriving+")"); time.Sleep(time.Second) {
		if time.Since(began) > 10*patience {
			p.fail("the history does not arrive")
		}
	}
	return p
}

// serveApp makes the club's node serve the web app, so that linkTo works.
func (c *clubhouse) serveApp() {
	serveApp(c.t, c.cluster)
	link, err := c.cluster.Link(0)
	must(c.t, err)
	for _, u := range []*user{c.user, c.maria} { // their directories are from before the endpoint
		u.run("net", "accept", link.String())
	}
}

func TestClubOpensAtItsNewestMessages(t *testing.T) {
	testenv.Long(t)
	c := newClub(t)
	p := c.open()
	p.press("Riverside Rowing Club")
	p.sees("400 members", "Grumpy treasurer", "We won the cup!", "The code of the gate is 1847")
	p.find("image", "Picture IMG_0480.jpg")
	c.maria.run("send", c.Group, "The club is alive")
	p.until(`document.querySelector('#rows').lastChild.textContent.includes('The club is alive')`)
	p.screen("club")
}
