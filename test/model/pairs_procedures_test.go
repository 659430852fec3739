package model

// A procedure is something that takes users several steps. Its scripts begin with the accounts A and B, who are contacts
// and the admin and a member of G1.
type procedure struct {
	name     string
	keepDays int
	form     string // of G1
	third    string // the part of C, a contact of A: "", asOutsider or asMember
	devices  string // links further devices before anything is written
	backup   string // the account whose history backup is on, or ""
	steps    []step
}

const (
	asOutsider = "outsider"
	asMember   = "member"
)

// A step is followed by a gap, which has its name.
type step struct {
	name    string
	script  string
	parties string // the devices that are disturbed in the gap
}

// pairsKeepDays lets an absence outlast the 30 days for which groups keep their messages in any case.
const pairsKeepDays = 45

var procedures = []procedure{
	{name: "link", keepDays: pairsKeepDays, form: "shared", steps: []step{
		{"ready", "", "A1 B1"},
		{"linked", "link B1 B3 history", "A1 B1 B3"},
		{"used", "send B3 A hello; send B3 G1 hello-all; send A1 B answer", "A1 B1 B3"},
		{"read", "read B1 A; read B3 G1", ""},
	}},
	// The photo expires on the nodes, and B3 has not downloaded it.
	{name: "revoke", keepDays: pairsKeepDays, form: "own-keys", devices: "link B1 B3 history", backup: "B", steps: []step{
		{"ready", "back-up B1; downtime 40d; sleep 70s", "A1 B1 B3"},
		{"lost", "off B1; send A1 B missed; send A1 G1 missed-all", "A1 B3"},
		{"revoked", "revoke B3 B1", "A1 B3"},
		{"later", "send A1 G1 secret; sleep 70s; downtime 6d", ""},
	}},
	{name: "recover", keepDays: pairsKeepDays, form: "shared", third: asMember, backup: "B", steps: []step{
		{"ready", "send C1 B request; sleep 10s; back-up B1", "A1 B1"},
		{"lost", "off B1; send A1 B stranded", "A1 C1"},
		{"recovered", "downtime 2d; recover B B2", "A1 B2 C1"},
		{"written", "send C1 G1 since; send C1 B reminder; send B2 G1 waiting; send B2 A back; back-up B2", "A1 B2 C1"},
		{"approved", "approve A1 G1 B; resend-all A1 B", "A1 B2"},
	}},
	{name: "back-up", keepDays: pairsKeepDays, form: "shared", backup: "B", steps: []step{
		{"turned-on", "back-up-on B1", "A1 B1"},
		{"written", "downtime 9h; sleep 70s; backed-up B1; link B1 B3 no-history", "A1 B1 B3"},
		{"updated", "send A1 B news; file B1 G1 album; sleep 10s; back-up B1", "A1 B1 B3"},
	}},
	{name: "invite", keepDays: pairsKeepDays, form: "shared", third: asOutsider, steps: []step{
		{"ready", "", "A1 C1"},
		{"invited", "off C1; add A1 G1 C 7", "A1 B1 C1"},
		{"joined", "send B1 G1 welcome; on C1", "A1 B1 C1"},
	}},
	{name: "join", keepDays: pairsKeepDays, form: "own-keys", third: asOutsider, steps: []step{
		{"published", "publish A1 G1 0", "A1 B1 C1"},
		{"asked", "off A1; join C1 G1", "A1 B1 C1"},
		{"admitted", "send B1 G1 meanwhile; on A1; sleep 10s; try approve A1 G1 C", "A1 C1"},
	}},
	// One of two admins returns without an approval, to a group with a timer.
	{name: "rejoin", keepDays: pairsKeepDays, form: "own-keys", third: asMember, steps: []step{
		{"ready", "role A1 G1 B admin; timer A1 G1 28d sent", "A1 B1"},
		{"asked", "off B1; recover B B2", "A1 B2 C1"},
		{"waiting", "send C1 G1 since; send B2 G1 waiting; sleep 70s; downtime 2d", "A1 B2 C1"},
		{"admitted", "downtime 25h; sleep 10s", "A1 B2"},
	}},
	{name: "take-over", keepDays: 60, form: "shared", third: asMember, backup: "B", steps: []step{
		{"abandoned", "back-up B1; off A1; downtime 61d; sleep 70s", "A1 B1 C1"},
		{"claimed", "take-over B1 G1", "A1 B1 C1"},
		{"completed", "off C1; downtime 169h; sleep 2m; send B1 G1 first; sleep 10s; read B1 G1", "A1 B1 C1"},
		{"followed", "downtime 2d; on C1", "A1 B1 C1"},
		{"admin-back", "on A1; sleep 70s; try send A1 G1 back", "A1 B1"},
	}},
	{name: "poll", keepDays: pairsKeepDays, form: "shared", third: asMember, steps: []step{
		{"asked", "poll A1 G1 question multiple; sleep 10s", "B1"},
		{"voted", "try vote B1 question 13; vote C1 question 2; sleep 10s", "A1 B1"},
		{"closed", "try close-poll A1 question", "B1"},
	}},
	{name: "delete-account", keepDays: pairsKeepDays, form: "shared", third: asMember, steps: []step{
		{"ready", "", "A1 B1 C1"},
		{"deleted", "delete-account A1", "B1 C1"},
		{"continued", "send C1 G1 farewell; try title B1 G1 ours", "B1 C1"},
	}},
	// C opens a link after its maker has left, and another after it was revoked.
	{name: "link-ends", keepDays: pairsKeepDays, form: "shared", third: asOutsider, steps: []step{
		{"published", "role A1 G1 B admin; publish A1 G1 7", "A1"},
		{"left", "off B1; leave A1 G1", "B1"},
		{"revoked", "try join C1 G1; on B1; sleep 70s; publish B1 G1 7; unpublish B1 G1", "B1"},
		{"opened", "try join C1 G1", ""},
	}},
	// B has used another device for a while, and takes up the first again.
	{name: "return", keepDays: pairsKeepDays, form: "shared", steps: []step{
		{"changed", "recover B B2; sleep 70s; set B2 receipts off; schedule B2 A birthday 20h", "A1"},
		{"returned", "off B2; return B1 B3", "B3"},
		{"answered", "answer B3 only-me; sleep 70s; downtime 1d", ""},
	}},
	// A2 has missed a weekly change of keys, and moves first. A enters the phrase if it still asks for that in the end.
	{name: "behind", keepDays: pairsKeepDays, form: "shared", devices: "link A1 A2 history", steps: []step{
		{"missed", "off A2; downtime 8d; sleep 2m; send A1 B newer; sleep 70s; off A1; continue cluster", ""},
		{"moved", "on A2; reckless A2; sleep 70s; send A2 B held; send A2 G1 held-all; send B1 A answer", "A1 A2 B1"},
		{"helped", "on A1; sleep 70s; heed A2", ""},
	}},
	{name: "behind-phrase", keepDays: pairsKeepDays, form: "shared", devices: "link A1 A2 history", steps: []step{
		{"missed", "off A2; downtime 8d; sleep 2m; send A1 B newer; sleep 70s; abandon A1; continue cluster", ""},
		{"moved", "on A2; reckless A2; sleep 70s; send A2 B held; send A2 G1 held-all; send B1 A answer", "A2"},
		{"helped", "heed A2", "B1"},
	}},
	// Messages wait on B1 for latecomers, and B sends them from its new phone.
	{name: "elsewhere", keepDays: pairsKeepDays, form: "shared", steps: []step{
		{"queued", "off A1; continue cluster; sleep 70s; send B1 A waiting; send B1 G1 waiting-all", ""},
		{"linked", "link B1 B3 history; sleep 70s; off B1; on A1; sleep 10s", "A1 B3"},
		{"resent", "try resend B3 waiting; try resend B3 waiting-all", ""},
	}},
	{name: "restore", keepDays: pairsKeepDays, form: "shared", third: asOutsider, backup: "B", steps: []step{
		{"saved", "back-up B1; backup live", "A1 B1 C1"},
		{"changed", "add A1 G1 C 0; sleep 10s; send B1 G1 undone; send A1 B undone-too", "A1 B1 C1"},
		{"restored", "restore cluster", "A1 B1 C1"},
	}},
	// The accounts are older than the journals of their groups. B comes first, and C three weeks late.
	{name: "continue", keepDays: pairsKeepDays, form: "shared", third: asMember, backup: "B", steps: []step{
		{"aged", "downtime 25d; sleep 70s; downtime 25d; sleep 70s; back-up B1", "A1 B1"},
		{"continued", "off A1; off C1; continue cluster; sleep 70s; send B1 G1 queued-all; send B1 A queued", "A1 B1"},
		{"admin-moved", "downtime 2d; on A1; sleep 70s; send A1 G1 moved; send A1 C awaited", "A1 B1 C1"},
		{"all-moved", "downtime 20d; on C1; sleep 70s; send C1 G1 late", "A1 C1"},
	}},
}
