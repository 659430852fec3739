package circuit

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// over dates a directory three weeks back.
func over(d *directory.Directory) {
	d.IssuedAt = unixms.Of(time.Now().AddDate(0, 0, -21))
	d.ValidUntil = d.IssuedAt.Add(directory.Validity)
}

func TestDirectoryStaysUsableWithoutRenewal(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		c.publish(over)
		m := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
		if _, _, err := n.Do(within(t), "send", m, storeOf(m, "x"), unsigned); err != nil {
			t.Fatal(err)
		}
		if notes := n.Status().Notes; len(notes) == 0 {
			t.Error("status does not say that the directory is past its validity")
		}
	})
}

func TestFewNodesCannotKeepAClientOnAnOldDirectory(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		c.publish(over)
		for _, node := range c.nodes[:3] { // who could know of a newer one
			c.crash(node)
		}
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
		if err := n.fetch(within(t), fetchTimeout); !errors.Is(err, fault.Unavailable) {
			t.Errorf("fetch: got %v, want unavailable", err)
		}
		if v, err := n.current(within(t)); !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, %v, want unavailable", v, err)
		}
	})
}
