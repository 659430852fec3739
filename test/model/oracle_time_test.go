package model

import (
	"fmt"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	keyring "github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
)

// The promises about time, as SECURITY.md and docs/reference/limits.md state them.
const (
	dayKeyDays     = 2
	idleDayKeyDays = 17 // while another device of the account is offline
	generationLife = 7 * day
	warningTime    = 7 * day // before a device has been away for keep-days
)

// judgeKeys requires that d has erased its old day keys, and that its account has changed its keys.
func (o *oracle) judgeKeys(d *device) {
	synctest.Wait() // d may be replacing the file
	keys, err := hostile.StealKeys(d.config.Dir)
	o.must("read the keys of "+d.name, err)

	days := uint32(dayKeyDays)
	if len(keys.Devices()) > len(o.devicesOf(d.account)) {
		days = idleDayKeyDays
	}
	today := keyring.Day(time.Now())
	if held := keys.Retained(); len(held) > 0 {
		oldest := slices.MinFunc(held, func(a, b keyring.DayVersion) int { return int(a.Day) - int(b.Day) })
		if oldest.Day+days < today {
			o.fail("unerased-key", "%s holds a day key that is %d days old, want at most %d", d, today-oldest.Day, days)
		}
	}

	// A restored cluster postpones new keys (docs/reference/data-loss.md), so the week is promised only without one.
	if cert, ok := keys.Cert(); ok && len(o.rollbacks) == 0 {
		if age := time.Since(cert.Created.Time()); age > generationLife {
			o.fail("old-generation", "the generation of %s is %v old, want at most %v", d, age, generationLife)
		}
	}
}

// judgeWarnings requires that no sibling has announced the removal of d, unless d had been away for long.
func (o *oracle) judgeWarnings(d *device) {
	if d.longestAbsence() >= o.keep-warningTime {
		return
	}
	warning := fmt.Sprintf("your device %q has been offline", d.name)
	for _, sibling := range d.account.devices {
		if slices.ContainsFunc(o.journal.noticesOf(sibling), func(n string) bool { return strings.HasPrefix(n, warning) }) {
			o.fail("false-warning", "%s, which is in use, was reported as offline on %s", d, sibling)
		}
	}
}
