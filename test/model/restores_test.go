package model

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
)

// A rollback is a restore of the whole cluster, which lost the writes from one time until another.
type rollback struct {
	lost      span
	continued bool // the cluster began empty, under a new link
}

// The kinds of backups.
const (
	backupLive = "live" // swarmd backup
	// Copies of all directories. Only devices that were online since can notice their restore, so the operator
	// has all of them brought online.
	backupCold      = "cold"
	backupUnnoticed = "unnoticed" // the same, and the operator tells nobody
	backupNode      = "node"      // a disk image of the first node
)

// backupKind proposes only the kinds whose restore keeps the promises.
var backupKind = param{"KIND", oneOf(backupLive, backupCold, backupUnnoticed, backupNode).parse,
	always(backupLive, backupLive, backupCold, backupNode)}

// maxBackupAge is how long devices keep the keys with which they repeat a removed device's group changes.
const maxBackupAge = 16 * day

// savedBackup proposes only a backup that is recent enough for its restore to keep the promises.
var savedBackup = param{"cluster", clusterParam(hasBackup).parse, clusterParam(func(m *model) bool {
	return hasBackup(m) && time.Since(m.faults.backedUp) < maxBackupAge
}).candidates}

func hasBackup(m *model) bool { return m.faults.restore != nil }

func takeBackup(m *model, c *call) {
	m.mend()
	taken := time.Now()
	m.faults.backedUp, m.faults.stated = taken, c.choice == backupLive
	switch c.choice {
	case backupLive:
		ctx, cancel := context.WithTimeout(m.t.Context(), patience)
		defer cancel()
		backup, err := m.world.SaveBackup(ctx)
		m.must("save backup", err)
		m.faults.restore = func() {
			m.world.Restore(m.t, backup, m.world.NodeHost(0))
			m.reconnectVanished()
			m.noteRollback(taken)
		}
	case backupCold, backupUnnoticed:
		nodes := len(m.world.Nodes())
		restore := m.world.Backup(m.t)
		m.faults.restore = func() {
			if len(m.world.Nodes()) != nodes { // the copy lacks the nodes that joined later
				return
			}
			restore()
			m.noteRollback(taken)
			if c.choice == backupCold {
				m.gatherDevices()
			}
		}
	case backupNode:
		data := filepath.Join((&node.Plan{Out: m.world.Dir()}).NodeDir(1), "data")
		image := filepath.Join(m.t.TempDir(), "image")
		m.replaceTreeOfFirstNode(image, data)
		alone := len(m.runningNodes()) == 1
		m.faults.restore = func() {
			switch nodes := len(m.runningNodes()); {
			case alone && nodes == 1: // the image is a copy of the cluster
				m.replaceTreeOfFirstNode(data, image)
				m.noteRollback(taken)
				m.gatherDevices()
			case nodes >= 3: // with fewer, the founder is the only signer and refuses to run
				time.Sleep(time.Minute) // nodes that have just joined become signers
				m.replaceTreeOfFirstNode(data, image)
			}
		}
	}
}

func (m *model) reconnectVanished() {
	for _, reconnect := range m.faults.vanished {
		reconnect()
	}
	m.faults.vanished = nil
}

// replaceTreeOfFirstNode copies a directory while node 0 is down.
func (m *model) replaceTreeOfFirstNode(to, from string) {
	crashNode(m, &call{number: 0})
	m.must("remove "+to, os.RemoveAll(to))
	m.must("copy "+from, os.CopyFS(to, os.DirFS(from)))
	// A node rejects keys that others can read.
	m.must("protect "+to, filepath.WalkDir(to, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chmod(path, 0o700)
	}))
	m.mend()
}

func restoreBackup(m *model, _ *call) {
	m.mend()
	m.noteWitnesses()
	m.faults.restore()
	m.faults.restore = nil
}

func (m *model) noteRollback(backup time.Time) {
	m.rollbacks = append(m.rollbacks, rollback{lost: span{backup, time.Now()}})
}

// gatherDevices brings the devices online that have not been removed, first those that were last online.
func (m *model) gatherDevices() {
	devices := filter(m.devices(), func(d *device) bool { return !d.gone() && len(d.connected) > 0 })
	lastOnline := func(d *device) time.Time { return d.connected[len(d.connected)-1].until }
	slices.SortStableFunc(devices, func(d, e *device) int { return lastOnline(e).Compare(lastOnline(d)) })
	for _, d := range devices {
		if !d.connected.isOpen() {
			m.pass(opportunity)
			m.reconnect(d)
			m.noteConnections()
		}
	}
	m.pass(opportunity)
}

// warned reports whether d's user is warned against changing the device list after a restore. The users of
// random histories heed the warning.
func (m *model) warned(ctx context.Context, d *device) bool {
	if len(m.rollbacks) == 0 || d.account.reckless {
		return false
	}
	if d.SyncToHeads(ctx) != nil {
		return true
	}
	list, err := d.Devices(ctx)
	return err != nil || slices.ContainsFunc(list.Devices, func(e client.Device) bool { return e.Awaited })
}

// isAdmin reports whether a device of a shows it as an admin of any group.
func (m *model) isAdmin(a *account) bool {
	for _, g := range m.groups {
		if slices.ContainsFunc(a.current(), func(d *device) bool { return m.groupOn(d, g).Role == client.RoleAdmin }) {
			return true
		}
	}
	return false
}

// mayRepairGroups reports whether the devices of a may have yet to repeat group changes that a restore has undone.
func (m *model) mayRepairGroups(a *account) bool {
	if len(m.rollbacks) == 0 || !m.isAdmin(a) {
		return false
	}
	lost := m.rollbacks[len(m.rollbacks)-1].lost
	needed := opportunity
	if slices.ContainsFunc(a.devices, func(d *device) bool { return d.removed() && d.removedAt.After(lost.from) }) {
		needed = replayTime
	}
	return slices.ContainsFunc(a.current(), func(d *device) bool {
		return d.online.heldFor(needed, lost.until).After(time.Now())
	})
}

// ignoreWarnings makes the user of a device confirm every change.
func ignoreWarnings(_ *model, c *call) { c.device.account.reckless = true }

// reinstateAccount repairs a forked account with its phrase, in the profile of the device.
func reinstateAccount(ctx context.Context, m *model, c *call) (err error) {
	d := c.device
	if err := d.shutDown(); err != nil {
		return err
	}
	for _, other := range d.account.devices {
		other.mayBeGone = other != d
	}
	d.Client, _, err = client.Restore(ctx, d.config, d.account.phrase, client.RestoreOptions{NoWait: true})
	d.account.recoveredAt = time.Now()
	m.start(d)
	return err
}

// reinstateIfBehind enters the phrase if the device asks for it.
func reinstateIfBehind(ctx context.Context, m *model, c *call) error {
	if !c.device.Account().Behind {
		return nil
	}
	return reinstateAccount(ctx, m, c)
}

// rebased reports whether any device has abandoned commits of a group.
func (m *model) rebased() bool {
	return slices.ContainsFunc(m.devices(), func(d *device) bool {
		return slices.ContainsFunc(m.journal.noticesOf(d), func(text string) bool {
			return strings.Contains(text, "has lost recent changes of the group")
		})
	})
}

// approveUndone acts as an admin who is asked to approve a member, because the evidence for that member is lost: the admission
// that the admin's device never saw, or the time of a recovery.
func (o *oracle) approveUndone() {
	for _, g := range o.groups {
		for a, s := range g.members {
			redated := slices.ContainsFunc(o.rollbacks, func(r rollback) bool {
				return spans{r.lost}.overlaps(span{a.recoveredAt, a.recoveredAt})
			})
			for _, d := range o.members {
				recovered := slices.ContainsFunc(o.rollbacks, func(r rollback) bool { return d.root().born.After(r.lost.from) })
				unseen := recovered || o.continuedAt().After(s.admitted)
				asks := func(p client.GroupPending) bool {
					if !p.Held || p.Account != a.id {
						return false
					}
					return p.Kind == "request" && unseen && s.certain.isOpen() || p.Kind == "return" && redated
				}
				if slices.ContainsFunc(o.views[d].groups[g].Pending, asks) {
					_ = o.operate(d.name+" approves "+a.name, d, func(ctx context.Context) error { // the oracle finds a failure
						return approveMember(ctx, o.model, &call{device: d, group: g, account: a})
					})
				}
			}
		}
	}
}
