package model

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/client"
)

// Bounds of random histories, which keep them cheap and make their actions meet.
const (
	maxDevices     = 3 // of an account
	maxGroups      = 3
	maxNodes       = 5
	recentMessages = 5 // those that changes choose from
)

// A call holds the arguments of a command.
type call struct {
	device   *device // the one that acts
	other    *device
	account  *account
	peer     peer
	group    *group
	message  *message
	name     string // of the account, device, group or message that the command creates
	text     string
	choice   string
	on       bool
	number   int
	duration time.Duration
	pattern  *regexp.Regexp
}

// A param is a kind of argument. Both functions see the arguments before it in the call.
type param struct {
	name  string
	parse func(m *model, c *call, word string) error
	// candidates returns the words that a random history chooses from. Scripts may use others.
	candidates func(m *model, c *call) []string
}

func missingIf(missing bool) error {
	if missing {
		return errMissing
	}
	return nil
}

func names[T any](all []T, name func(T) string, fits func(T) bool) (out []string) {
	for _, x := range all {
		if fits(x) {
			out = append(out, name(x))
		}
	}
	return out
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func (m *model) devices() (all []*device) {
	for _, a := range m.accounts {
		all = append(all, a.devices...)
	}
	return all
}

func (m *model) deviceNamed(name string) *device {
	return find(m.devices(), func(d *device) bool { return d.name == name })
}

func (m *model) accountNamed(name string) *account {
	return find(m.accounts, func(a *account) bool { return a.name == name })
}

func (m *model) groupNamed(name string) *group {
	return find(m.groups, func(g *group) bool { return g.name == name })
}

func (m *model) messageNamed(label string) *message {
	return find(m.messages, func(x *message) bool { return x.label == label })
}

var (
	anyDevice     = deviceParam(func(*call, *device) bool { return true })
	onlineDevice  = deviceParam(func(_ *call, d *device) bool { return d.connected.isOpen() })
	offlineDevice = deviceParam(func(_ *call, d *device) bool { return d.stop == nil || d.heal != nil })
	skewedDevice  = deviceParam(func(_ *call, d *device) bool { return d.skew.Load() != 0 })
	spareDevice   = deviceParam(func(_ *call, d *device) bool { return len(d.account.current()) > 1 })
	sibling       = deviceParam(func(c *call, d *device) bool { return d != c.device && d.account == c.device.account })
	foreignDevice = deviceParam(func(c *call, d *device) bool { return d.account != c.device.account })
)

// deviceParam sets call.device, or call.other if that is taken.
func deviceParam(fits func(*call, *device) bool) param {
	parse := func(m *model, c *call, word string) error {
		d := m.deviceNamed(word)
		if c.device == nil {
			c.device = d
		} else {
			c.other = d
		}
		return missingIf(d == nil || d.Client == nil || d == c.device && d.abandoned())
	}
	return param{"DEVICE", parse, func(m *model, c *call) []string {
		return names(m.devices(), (*device).String, func(d *device) bool {
			acts := c.device == nil
			return !d.removed() && !(acts && d.abandoned()) && fits(c, d)
		})
	}}
}

var (
	otherAccount     = accountParam(func(_ *model, c *call, a *account) bool { return a != c.device.account })
	reachableAccount = accountParam(func(m *model, _ *call, a *account) bool {
		return m.faults.none() && !m.mayRepairGroups(a)
	})

	// Two people stay, so that there is somebody to serve.
	spareAccount = accountParam(func(m *model, _ *call, a *account) bool {
		present := filter(m.accounts, func(b *account) bool { return len(b.current()) > 0 })
		return len(present) > 2 && slices.Contains(present, a)
	})

	requester = accountParam(func(m *model, c *call, a *account) bool {
		row, err := c.device.Conversation(a.id).Get(m.t.Context())
		return err == nil && row.Request
	})
	blockedAccount = accountParam(func(m *model, c *call, a *account) bool { return m.hasBlocked(c.device, a) })
	groupMember    = accountParam(func(m *model, c *call, a *account) bool {
		return a != c.device.account && lists(m.groupOn(c.device, c.group), a)
	})
	nonMember = accountParam(func(m *model, c *call, a *account) bool {
		return !lists(m.groupOn(c.device, c.group), a)
	})
	heldAccount = accountParam(func(m *model, c *call, a *account) bool {
		return holds(m.groupOn(c.device, c.group), a)
	})
)

func accountParam(fits func(*model, *call, *account) bool) param {
	parse := func(m *model, c *call, word string) error {
		c.account = m.accountNamed(word)
		return missingIf(c.account == nil)
	}
	return param{"ACCOUNT", parse, func(m *model, c *call) []string {
		return names(m.accounts, func(a *account) string { return a.name },
			func(a *account) bool { return fits(m, c, a) })
	}}
}

var (
	joinedGroup = groupParam(func(_ *group, v client.Group) bool { return v.Status == client.GroupJoined })
	ownedGroup  = groupParam(func(_ *group, v client.Group) bool {
		return v.Status == client.GroupJoined && v.Role == client.RoleAdmin
	})
	invitingGroup = groupParam(func(_ *group, v client.Group) bool { return v.Status == client.GroupInvited })
	openGroup     = groupParam(func(_ *group, v client.Group) bool {
		return v.Status == client.GroupInvited || v.Status == client.GroupWaiting
	})
	abandonedGroup = groupParam(func(_ *group, v client.Group) bool { return !v.AbandonedSince.IsZero() })
	linkedGroup    = groupParam(func(g *group, v client.Group) bool {
		return g.link != "" && v.Status != client.GroupJoined
	})
)

func groupParam(fits func(*group, client.Group) bool) param {
	parse := func(m *model, c *call, word string) error {
		c.group = m.groupNamed(word)
		return missingIf(c.group == nil)
	}
	return param{"GROUP", parse, func(m *model, c *call) []string {
		return names(m.groups, func(g *group) string { return g.name },
			func(g *group) bool { return fits(g, m.groupOn(c.device, g)) })
	}}
}

// anyPeer prefers groups to other accounts, and those to notes to self.
var anyPeer = param{
	name: "PEER",
	parse: func(m *model, c *call, word string) error {
		c.peer = peer{m.accountNamed(word), m.groupNamed(word)}
		return missingIf(c.peer == peer{})
	},
	candidates: func(m *model, c *call) []string {
		return slices.Concat(slices.Repeat(joinedGroup.candidates(m, c), 6),
			slices.Repeat(otherAccount.candidates(m, c), 4), []string{c.device.account.name})
	},
}

var (
	shownMessage  = messageParam(func(client.Message) bool { return true })
	ownMessage    = messageParam(func(msg client.Message) bool { return msg.Mine })
	fileMessage   = messageParam(func(msg client.Message) bool { return len(msg.Attachments) > 0 })
	unsentMessage = messageParam(func(msg client.Message) bool { return msg.State == client.StateFailed || msg.QueuedElsewhere })

	scheduledMessage = param{"MESSAGE", parseMessage, func(m *model, c *call) []string {
		return names(m.messages, func(x *message) string { return x.label },
			func(x *message) bool { return x.from.account == c.device.account && x.queued.After(time.Now()) })
	}}
)

func parseMessage(m *model, c *call, word string) error {
	c.message = m.messageNamed(word)
	return missingIf(c.message == nil)
}

func messageParam(fits func(client.Message) bool) param {
	return param{"MESSAGE", parseMessage, func(m *model, c *call) (labels []string) {
		for _, msg := range m.messagesOn(c.device, client.Filter{}) {
			x := m.messageWithID(msg.ID)
			if x != nil && !msg.Deleted && fits(msg) {
				labels = append(labels, x.label)
			}
		}
		return labels[max(0, len(labels)-recentMessages):]
	}}
}

var (
	newAccount = nameParam("NEW-ACCOUNT", `[A-FH-Z]`, nil)
	newLabel   = nameParam("NEW-MESSAGE", `[a-z][a-z0-9-]*`, func(m *model, _ *call) []string {
		return []string{fmt.Sprint("m", len(m.played.lines))}
	})
	newGroup = nameParam("NEW-GROUP", `G\d+`, func(m *model, _ *call) []string {
		if len(m.groups) >= maxGroups {
			return nil
		}
		return []string{fmt.Sprint("G", len(m.groups)+1)}
	})
	newDevice = nameParam("NEW-DEVICE", `[A-FH-Z]\d+`, func(m *model, c *call) []string {
		a := c.account
		if c.device != nil {
			a = c.device.account
			if len(a.current()) >= maxDevices {
				return nil
			}
		}
		return []string{fmt.Sprint(a.name, len(a.devices)+1)}
	})
)

// nameParam is the name of something that the command creates.
func nameParam(name, form string, candidates func(*model, *call) []string) param {
	valid := regexp.MustCompile("^" + form + "$")
	parse := func(m *model, c *call, word string) error {
		if !valid.MatchString(word) {
			return fmt.Errorf("want the form %s", form)
		}
		c.name = word
		return missingIf(m.accountNamed(word) != nil || m.deviceNamed(word) != nil ||
			m.groupNamed(word) != nil || m.messageNamed(word) != nil)
	}
	return param{name, parse, candidates}
}

func always(words ...string) func(*model, *call) []string {
	return func(*model, *call) []string { return words }
}

// oneOf sets call.choice. A word that is repeated is drawn more often.
func oneOf(words ...string) param {
	return param{fmt.Sprint(slices.Compact(slices.Clone(words))), func(_ *model, c *call, word string) error {
		c.choice = word
		if !slices.Contains(words, word) {
			return errors.New("not one of the choices")
		}
		return nil
	}, always(words...)}
}

func duration(candidates ...string) param {
	return param{"DURATION", func(_ *model, c *call, word string) (err error) {
		c.duration, err = parseDuration(word)
		return err
	}, always(candidates...)}
}

func parseNumber(_ *model, c *call, word string) (err error) {
	c.number, err = strconv.Atoi(word)
	return err
}

var (
	username    = oneOf("kestrel", "plover")
	historyDays = param{"DAYS", parseNumber, always("0", "0", "7")}

	onOrOff = param{"[on off]", func(m *model, c *call, word string) error {
		c.on = word == "on"
		return oneOf("on", "off").parse(m, new(call), word)
	}, always("on", "off")}

	anyText = param{"TEXT", func(_ *model, c *call, word string) error {
		c.text = word
		return nil
	}, func(m *model, _ *call) []string { return []string{fmt.Sprint("text", len(m.played.lines))} }}

	pattern = param{name: "PATTERN", parse: func(_ *model, c *call, word string) (err error) {
		c.pattern, err = regexp.Compile(word)
		return err
	}}
)

// healthyNode lets random histories have one fault of the cluster at a time.
var healthyNode = param{
	name: "NODE",
	parse: func(m *model, c *call, word string) error {
		if err := parseNumber(m, c, word); err != nil {
			return err
		}
		nodes := m.world.Nodes()
		return missingIf(c.number < 0 || c.number >= len(nodes) || !nodes[c.number].Running)
	},
	candidates: func(m *model, _ *call) (numbers []string) {
		if !m.faults.none() {
			return nil
		}
		for _, i := range m.runningNodes() {
			numbers = append(numbers, strconv.Itoa(i))
		}
		return numbers
	},
}

var (
	faultyCluster = clusterParam(func(m *model) bool { return !m.faults.none() })
	smallCluster  = clusterParam(func(m *model) bool { return m.faults.none() && len(m.runningNodes()) < maxNodes })
)

// clusterParam is the word "cluster". It is available while the cluster is in a state that fits.
func clusterParam(fits func(*model) bool) param {
	parse := func(m *model, c *call, word string) error {
		if err := oneOf("cluster").parse(m, c, word); err != nil {
			return err
		}
		return missingIf(!fits(m))
	}
	return param{"cluster", parse, func(m *model, _ *call) []string {
		if !fits(m) {
			return nil
		}
		return []string{"cluster"}
	}}
}
