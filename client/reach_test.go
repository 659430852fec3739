package client_test

import (
	"crypto/hkdf"
	"crypto/hpke"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// These tests measure the table "A stolen device" in SECURITY.md. Devices run once a day and are copied afterwards. The
// attacker has one copy, and all that the nodes have ever stored.

// checkReach fails unless the table has a row with these cells.
func checkReach(t *testing.T, row, back, forward string) {
	t.Helper()
	text, err := os.ReadFile("../SECURITY.md")
	must(t, err)
	if want := fmt.Sprintf("| %s | %s | %s |\n", row, back, forward); !strings.Contains(string(text), want) {
		t.Errorf("SECURITY.md lacks the measured row %s", want)
	}
}

// A dayCopy is the keys of a device on one day. It also describes the keys of that day's messages.
type dayCopy[T any] interface{ opens(day T) bool }

// reachOf returns the most days by which the copies from days[from] to days[to] read back and forward.
func reachOf[T dayCopy[T]](days []T, from, to int) (back, forward int) {
	for i := from; i <= to; i++ {
		for j := range days {
			if days[i].opens(days[j]) {
				back, forward = max(back, i-j), max(forward, j-i)
			}
		}
	}
	return back, forward
}

func inDays(n int) string {
	if n == 1 {
		return "1 day"
	}
	return fmt.Sprintf("%d days", n)
}

// inDaysOr is inDays, but returns unbounded if n reaches the end of the test.
func inDaysOr(n, end int, unbounded string) string {
	if n >= end {
		return unbounded
	}
	return inDays(n)
}

const (
	// dailyUse is the time that a device gets for a day's upkeep. It allows for several reads that a sibling's write
	// overtakes, each of which waits five seconds for a second replica to agree before it is repeated.
	dailyUse = 30 * time.Second
	// dailyLead is the time by which each day's use precedes that of the day before. A generation is due after six days
	// and a random delay that may be zero. The sixth day's use ends before that, so every generation lasts the full week.
	dailyLead = dailyUse / 2
)

// useTomorrow stops devices, and runs them again just after midnight, when they hold the most day keys.
func useTomorrow(t *testing.T, devices ...**device) {
	lead := time.Duration(time.Now().YearDay()+1) * dailyLead // fake time starts on January 1
	useTomorrowAt(t, 30*time.Minute-lead, devices...)
}

func useTomorrowAt(t *testing.T, afterMidnight time.Duration, devices ...**device) {
	for _, d := range devices {
		(*d).stop()
	}
	time.Sleep(time.Until(time.Now().Truncate(day).Add(day + afterMidnight)))
	for _, d := range devices {
		*d = (*d).reopen(t)
		time.Sleep(dailyUse)
	}
}

type accountCopy struct {
	today    client.DayKey
	retained []client.DayKey
	keys     []hpke.PrivateKey // the device's current and next key for device slots
	info     []byte            // of slots
	slots    [][]byte          // of today's generation
	opened   map[ident.Generation]bool
}

func (c accountCopy) opens(day accountCopy) bool {
	g := day.today.G
	if _, tried := c.opened[g]; !tried {
		c.opened[g] = false
		for _, key := range c.keys {
			for _, slot := range day.slots {
				if _, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), day.info, slot); err == nil {
					c.opened[g] = true
				}
			}
		}
	}
	derived := g == c.today.G && day.today.Day >= c.today.Day
	return c.opened[g] || derived || slices.Contains(c.retained, day.today)
}

// slotSeeds returns a device's current and next key for device slots.
func slotSeeds(s *account.State) [][]byte {
	const label = 2 + len(ident.AccountID{}) + len(ident.ClusterID{}) + len(ident.DeviceID{})
	const betweenLabelAndKeys = 8 + 16 + 32
	state := s.Marshal()
	return slices.Collect(slices.Chunk(state[label+1+int(state[label])+betweenLabelAndKeys:][:2*32], 32))
}

// copyAccount copies a device's keys, and records its generation's device slots (docs/internals/formats/accounts.md,
// 5.6 and 5.7).
func copyAccount(t *testing.T, d *device) accountCopy {
	id, g := d.id(), d.Account().Generation
	c := accountCopy{today: client.DayKey{G: g, Day: account.Day(time.Now())}, retained: d.Retained(),
		info:   binary.BigEndian.AppendUint32(append([]byte("starling/v1/devgroup-slot\x00"), id[:]...), uint32(g)),
		opened: map[ident.Generation]bool{}}
	var seeds [][]byte
	d.Keys(func(s *account.State) { seeds = slotSeeds(s) })
	for _, seed := range seeds {
		key, err := hpke.MLKEM768X25519().NewPrivateKey(seed)
		must(t, err)
		c.keys = append(c.keys, key)
	}

	const wrap, slotSize = "starling/v1/rec\x00", 1168
	place := account.GroupKey(g)
	resp, err := d.Put(patient(t), envelope.RetrieveKey{Namespace: envelope.Devices, Key: place})
	must(t, err)
	key, err := hkdf.Key(sha256.New, id[:], nil, wrap, 32)
	must(t, err)
	aead, err := chacha20poly1305.NewX(key)
	must(t, err)
	body := resp.Results[0].Envelopes[0].Body
	aad := append(binary.BigEndian.AppendUint16([]byte(wrap), uint16(envelope.Devices)), place[:]...)
	group, err := aead.Open(nil, body[:24], body[24:], aad)
	must(t, err)
	c.slots = slices.Collect(slices.Chunk(group[6:][:int(group[5])*slotSize], slotSize))
	return c
}

func TestReachOfACopiedDeviceInUse(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		phone, laptop := twoDevices(t, m, "Alice")
		var days []accountCopy
		for range 37 {
			useTomorrow(t, &phone, &laptop)
			days = append(days, copyAccount(t, laptop))
		}
		back, forward := reachOf(days, 7, 13)
		checkReach(t, "direct messages, all devices in use", inDays(back), inDays(forward))
	})
}

func TestReachOfACopyWithAnIdleDevice(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("keep-days", 90))
		phone, laptop := twoDevices(t, m, "Alice")
		useTomorrow(t, &phone, &laptop)
		days := []accountCopy{copyAccount(t, laptop)}
		laptop.stop()
		const absence = 44
		for range absence {
			useTomorrow(t, &phone)
			days = append(days, copyAccount(t, phone))
		}
		back, forward := reachOf(days, 16, 22)
		checkReach(t, "direct messages, another device is idle", inDays(back), inDays(forward))

		const copied = absence / 2
		idle := slices.Clone(days)
		idle[copied] = days[0]
		back, forward = reachOf(idle, copied, copied)
		checkReach(t, "direct messages, the copied device is idle", inDaysOr(back, copied, "to its last use"),
			inDaysOr(forward, absence-copied, "while it stays idle and linked"))

		before := phone.Account().Generation
		useTomorrow(t, &phone, &laptop)
		time.Sleep(time.Minute)
		days = append(days, copyAccount(t, laptop))
		if back, _ := reachOf(days, absence+1, absence+1); back > 2 {
			t.Errorf("a device that has returned reads %d days back, want at most 2", back)
		}
		for range 3 {
			useTomorrow(t, &phone, &laptop)
		}
		if n := phone.Account().Generation - before; n != 1 {
			t.Errorf("its return started %d generations, want 1", n)
		}
	})
}

type groupCopy struct {
	client.Loot
	message []byte // of that day
}

func (c groupCopy) opens(day groupCopy) bool {
	_, err := c.State().Clone().Open(day.message)
	return err == nil || c.State().HasLeaf(day.CurrentLeaf())
}

func TestReachOfACopiedGroupMember(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		carol, _ := create(t, m, "Carol")
		approve(t, alice, bob)
		approve(t, carol, bob)
		// A group's keys are erased 24 hours after the last erasure, so these devices run at the same time each day.
		const at = 10 * time.Minute
		useTomorrowAt(t, at, &bob, &alice)
		active, abandoned := alice.group(t, "active").ID, carol.group(t, "abandoned").ID
		alice.let(t, active, bob)
		carol.let(t, abandoned, bob)
		carol.stop()
		const length, copied = 36, 28
		days := map[ident.GroupID][]groupCopy{}
		for range length {
			useTomorrowAt(t, at, &bob, &alice)
			for _, id := range []ident.GroupID{active, abandoned} {
				loot := bob.Steal(id)
				message, err := loot.State().Seal(rand.Reader, time.Now(), ident.MessageID{1}, []byte("today"))
				must(t, err)
				days[id] = append(days[id], groupCopy{loot, message})
			}
		}
		back, forward := reachOf(days[active], 0, length-1)
		checkReach(t, "a group with an active admin", inDays(back), inDays(forward))
		back, forward = reachOf(days[abandoned], copied, copied)
		checkReach(t, "a group without one", inDaysOr(back, copied, "to an admin's last activity"),
			inDaysOr(forward, length-1-copied, "while no admin is active"))
	})
}
