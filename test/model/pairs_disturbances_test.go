package model

import (
	"slices"
	"strings"
	"time"
)

// A disturbance is an ordinary event in the middle of a procedure.
type disturbance struct {
	name string
	// harmless is set if the remaining steps must still succeed.
	harmless bool
	// prepare, if set, adds to the opening.
	prepare func(w *scriptWriter, party string)
	// apply writes the disturbance. It may write some of the remaining commands too.
	apply func(w *scriptWriter, party string)
}

// The last digits of the devices that disturbances and probes add to an account.
const (
	probingDevice  = "6"
	replacement    = "7"
	oldDevice      = "8"
	relinkedDevice = "9"
)

var partyDisturbances = []disturbance{
	{name: "closed", apply: closeEarly},
	{name: "away-9d", apply: func(w *scriptWriter, party string) { stayAway(w, party, 9*day) }},
	{name: "away-long", apply: func(w *scriptWriter, party string) {
		stayAway(w, party, time.Duration(w.keepDays-3)*day)
	}},
	{name: "never-returns", apply: func(w *scriptWriter, party string) { w.write("abandon %s; %s", party, settle) }},
	newHabit(habitCommands),
	newHabit(habitGlances),
	wrongClock("hours-ahead", "3h"),
	wrongClock("year-ahead", "365d"),
	wrongClock("year-behind", "-365d"),
	{name: "replaces-device", apply: func(w *scriptWriter, party string) {
		w.write("%s; off %s", settle, party)
		replaceDevice(w, party)
	}},
	{name: "loses-device", apply: func(w *scriptWriter, party string) {
		w.write("off %s; %s", party, settle)
		w.proceed(w.untilNeeded(party))
		replaceDevice(w, party)
	}},
	{name: "links-old", prepare: retireDevice, apply: func(w *scriptWriter, party string) {
		a := accountOf(party)
		w.write("on %s; %s", a+oldDevice, settle) // it learns that it is out
		w.visit(party, "relink %s %s %s", party, a+oldDevice, a+relinkedDevice)
	}},
	blocking("A"),
	blocking("B"),
	{name: "deletes-account", apply: func(w *scriptWriter, party string) {
		w.write(settle)
		w.visit(party, "delete-account %s", party)
	}},
	{name: "sends", harmless: true, apply: func(w *scriptWriter, party string) {
		w.write("try send %s G1 aside-all; try send %[1]s %s aside; %s", party, contactOf(party), settle)
	}},
	{name: "deletes", harmless: true, apply: deleteMessages},
	{name: "clears", harmless: true, apply: func(w *scriptWriter, party string) {
		w.write("%s; try clear %s G1; try clear %[2]s %s; %[1]s", settle, party, contactOf(party))
	}},
	{name: "sets-timer", harmless: true, apply: func(w *scriptWriter, party string) {
		w.write(settle)
		w.visit(party, "try timer %s G1 7d sent; try timer %[1]s %s 7d sent", party, contactOf(party))
	}},
}

var operatorDisturbances = []disturbance{
	{name: "lowers-keep", apply: func(w *scriptWriter, _ string) { w.write("keep-days 14; %s", settle) }},
	{name: "raises-keep", apply: func(w *scriptWriter, _ string) { w.write("keep-days 120; %s", settle) }},
}

// closeEarly gives a device five seconds, and then keeps it off until the procedure needs it.
func closeEarly(w *scriptWriter, party string) {
	w.write("on %s; sleep 5s; off %[1]s; %s", party, settle)
	w.proceed(w.untilNeeded(party))
	w.write("on %s; %s", party, settle)
}

// newHabit keeps a device from running for longer than a visit, for the rest of the script.
func newHabit(name string) disturbance {
	return disturbance{name: "only-" + name, harmless: true, apply: func(w *scriptWriter, party string) {
		w.write("habit %s %s; %s", party, name, settle)
	}}
}

// wrongClock starts a device with a wrong clock. Its user writes at once, and sets the clock two minutes later.
func wrongClock(name, skew string) disturbance {
	return disturbance{name: name, apply: func(w *scriptWriter, party string) {
		wasOff := w.off[party]
		w.write("%s; off %s; clock %[2]s %s", settle, party, skew)
		w.write("try send %s G1 misdated-all; try send %[1]s %s misdated", party, contactOf(party))
		w.write("on %s; sleep 2m; clock %[1]s 0s; %s", party, settle)
		if wasOff {
			w.write("off %s", party)
		}
	}}
}

// stayAway lets the others proceed in the middle of the absence, so that both they and the party meet old state.
func stayAway(w *scriptWriter, party string, absence time.Duration) {
	missed := w.untilNeeded(party)
	absence -= downtimeOf(w.remaining[:missed])
	w.write("off %s; %s", party, settle)
	if missed > 0 {
		absence /= 2
		w.pass(absence)
		w.proceed(missed)
	}
	w.pass(absence)
	w.write("on %s; %s", party, settle)
}

// replaceDevice has a sibling that is online remove a lost device, or else recovers the account. The other device then
// takes the lost one's part.
func replaceDevice(w *scriptWriter, lost string) {
	a := accountOf(lost)
	if !slices.Contains(w.devices[a], lost) {
		return // the procedure has removed it meanwhile
	}
	siblings := filter(w.devices[a], func(d string) bool { return !w.off[d] })
	if len(siblings) > 0 {
		w.write("expel %s %s; %s", siblings[0], lost, settle)
		w.standIns[lost] = siblings[0]
		return
	}
	w.write("recover %s %s; %s", a, a+replacement, settle)
	w.standIns[lost] = a + replacement
}

// retireDevice leaves a revoked device in a drawer, with the messages of the opening.
func retireDevice(w *scriptWriter, party string) {
	a := accountOf(party)
	w.write("link %s1 %s history; sleep 10s; off %[2]s; revoke %[1]s1 %[2]s", a, a+oldDevice)
}

func blocking(other string) disturbance {
	return disturbance{name: "blocks-" + other, apply: func(w *scriptWriter, party string) {
		if accountOf(party) == other {
			w.impossible = true
		}
		w.write("%s; block %s %s; %[1]s", settle, party, other)
	}}
}

// deleteMessages deletes the party's messages of the opening for everyone, and its contact's for itself.
func deleteMessages(w *scriptWriter, party string) {
	own, other := strings.ToLower(accountOf(party)), strings.ToLower(contactOf(party))
	w.write(settle)
	for _, kind := range []string{"-direct", "-group"} {
		if w.labels[own+kind] {
			w.write("try unsend %s %s", party, own+kind)
		}
		w.write("try delete %s %s", party, other+kind)
	}
	w.write(settle)
}
