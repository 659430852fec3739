package session

import (
	"time"

	"github.com/starling-swarm/starling/client"
)

// longOutage is the time without a connection after which users are told what to do about a lost cluster.
const longOutage = 7 * 24 * time.Hour

// LostSince returns when a client was last online, if that is so long ago that its cluster may be lost, and otherwise zero.
func LostSince(c *client.Client) time.Time {
	last := c.LastOnline()
	if time.Since(last) < longOutage || isOnline(c) || c.CheckActive() != nil {
		return time.Time{}
	}
	return last
}

// lostHints returns hints for a cluster that may be lost, and nil for any other.
func (s *Session) lostHints(c *client.Client) []string {
	if c == nil {
		return nil
	}
	since := LostSince(c)
	if since.IsZero() {
		return nil
	}
	return []string{
		s.Self() + " net accept LINK   # no answer since " + since.Format(time.DateOnly) + ": ask the operator for a new link",
		s.Self() + " net export   # if the cluster is lost, a new host gives this to swarmd create --continue",
	}
}

// warnOffline warns of an outage.
func (s *Session) warnOffline(c *client.Client, consequence string, cause error) {
	hints := ""
	for _, hint := range s.lostHints(c) {
		hints += "\n" + hint
	}
	s.Report.Warn("%s, %s: %v%s", Outage(cause), consequence, cause, hints)
}
