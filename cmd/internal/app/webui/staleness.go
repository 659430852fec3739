package webui

import (
	"sync"

	"github.com/starling-swarm/starling/client"
)

// staleness collects the changes that a tab's cache has yet to reflect. Any goroutine may add to it, and must do so before
// it invalidates the parts that show them.
type staleness struct {
	mu            sync.Mutex
	all           bool
	people        bool // a contact or a group has changed, and with it perhaps any name or group
	conversations map[string]bool
}

// note adds the changes of an event, whose conversation may be "".
func (s *staleness) note(e client.Event, conversation string) {
	switch {
	case e.Kind == client.EventContact && e.Contact != nil:
		s.addPeople(e.Contact.String())
	case e.Kind == client.EventGroup && e.Group != nil:
		s.addPeople(e.Group.String())
	case e.Message != nil && e.Message.Notice != nil:
		s.addPeople(conversation)
	case conversation != "":
		s.add(conversation)
	default:
		s.addAll()
	}
}

func (s *staleness) add(conversation string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conversations == nil {
		s.conversations = map[string]bool{}
	}
	s.conversations[conversation] = true
}

// addPeople adds a change of a conversation's contact or group.
func (s *staleness) addPeople(conversation string) {
	s.add(conversation)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.people = true
}

func (s *staleness) addAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = true
}

// dropStale removes the entries that s names, or all if the account is another one, and resets s.
func (c *cache) dropStale(s *staleness, a *account) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all || c.account != a || c.outdated == nil {
		*c = cache{account: a, outdated: map[string]bool{}}
		c.dropPeople()
	} else if s.people {
		c.dropPeople()
	}
	for id := range s.conversations {
		delete(c.rows, id)
		c.outdated[id] = true
	}
	s.all = false
	s.people = false
	clear(s.conversations)
}

// dropShown removes the entries that are on the page, whose texts depend on the time.
func (c *cache) dropShown() {
	for id := range c.rows {
		c.outdated[id] = true
	}
	c.dropRendered()
}

func (c *cache) dropRendered() {
	c.rows = map[string]listRow{}
	c.names = map[nameKey]string{}
	c.group = nil
	c.drawn = map[string]snapshots{}
}

func (c *cache) dropPeople() {
	c.dropRendered()
	// The event of one group can end the row of another, which it succeeds.
	for _, v := range c.conversations {
		if v.Type == "group" {
			c.outdated[v.ID] = true
		}
	}
}
