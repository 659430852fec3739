// Package model tests the whole system against a record of what its users did. It plays histories of several
// accounts with several devices on a cluster in fake time, and then an oracle judges what every device shows.
// The package has only tests.
//
// A history is a script. TestScripts runs those in testdata, one for each kind of situation, and
// TestScriptVariants those in testdata/variants, which are mostly regression tests. Random histories are generated as
// script lines and run by the same interpreter, so one that fails is shrunk and printed as a script. Pairs
// are scripts that are enumerated.
//
// # Scripts
//
//	# A device that was off gets its sibling's message.
//	nodes 3
//	account A; account B; contacts A1 B1
//	link A1 A2 history
//	off A2; send A1 B hello; sleep 1m
//	on A2; sleep 10s
//	expect A2 state hello delivered
//	check
//
// Newlines and semicolons separate commands, # starts a comment, and a word with spaces is quoted as in Go.
// Optional first lines set the number of nodes, 1 (the default), 3 or 5, and the cluster's keep-days: "keep 14"
// (90 by default; the command "keep-days" changes it later). Accounts are capital letters
// other than G, and "account A" creates the device A1. Groups are G1, G2 and so on. A message has a lower-case
// label, which is also its text. Nodes are numbered from 0. Durations are Go's, or days such as 15d.
//
// The table in actions_test.go lists all commands with their arguments. The first argument is usually the
// device that acts, which may be off. A command that fails is a finding, unless it is written after "try".
// "repeat 3 send A1 B x$, sleep 1s" repeats commands, with the round's number for $.
//
// Time passes in two ways. With "sleep" everything runs, which costs a second or more of a processor per
// hour. With "downtime" devices and nodes are off, which is free. "uptime" is the same, because devices do not
// tell the two apart. Afterwards the devices that ran before run again.
//
// "age" makes all accounts and groups over a year old. An opening that ends with it is played once in a process and then
// copied, so half of the pairs and of the random histories begin with one; the seed decides which. "abandon A2" and "vanish A"
// turn a device or a person off for good. "clock A1 365d" makes a clock wrong, and "clock A1 0s" sets it; "node-clock 0 -3h" does so for a node.
//
// "habit A1 commands" makes a device one that only runs commands, and "habit A1 glances" one whose app is open for three seconds
// at a time; "runs" is the default. While it is on, it runs once for each of its operations, and every 20 seconds to see what is
// new. The oracle expects as much of it as of any other device. Devices that it links, or that replace it, have its habit.
//
// "check" ends all faults, sets all clocks, turns on the devices that are not abandoned, and gives them up to twelve minutes to
// satisfy the oracle. Their users open the requests of strangers.
// Expectations do not wait. Their patterns are regular expressions:
//
//	expect A1 has x                     A1 shows the message x
//	expect A1 opens x                   it can read the file of x
//	expect A1 lacks x                   it does not, or shows only a deletion mark
//	expect A1 folded x on               it shows x folded; "off" if it does not fold it
//	expect A1 state x "stored|read"     the delivery state matches
//	expect A1 cause x recipient-away    the reason why it is queued or has failed matches; "" if it has none
//	expect A1 field x "reaction B" 👍   a field of the message matches; "" if it is absent
//	expect A1 fact "unread B" 2         a fact of the device matches; "" if it is absent
//	expect A1 order B "x y"             the labels of the conversation's messages match
//	expect A1 notice expired            some notice so far contains the pattern
//	expect A1 no-notice expired         none does
//	expect A1 wait G1 "away 60d"        why the group waits for an admin, and until a take-over; "" if it does not
//	expect A1 out revoked               the device is out of its account, and the reason contains the pattern
//
// "show A1" prints a device's facts and the fields of its messages.
//
// # Pairs
//
// Random histories rarely reach the middle of a long procedure. pairs_procedures_test.go therefore lists procedures as
// steps, and pairs_disturbances_test.go the events that can come between them, such as an absence or a lost device. A pair
// is a procedure with one disturbance of one party in one gap, and is named PROCEDURE.GAP.PARTY.DISTURBANCE. At its end
// every device writes, and an account with a backup is recovered. It has no expectations: only the oracle judges it.
//
//	MODEL_PAIRS='^recover.lost.A1.away-9d$' go test -v -run 'TestPairs$' ./test/model
//
// # The oracle
//
// The oracle requires that
//
//   - each acknowledged message reaches every account that is entitled to it, once, or its sender is told;
//   - nobody else shows it, and no member shows messages from outside its membership and granted history;
//   - the devices of an account show the same messages, order, states, unread counts, contacts and settings;
//   - accounts agree on edits, reactions, polls and pins, on the state of groups, and with the records of usernames;
//   - a message is folded for all recipients or for none, and is if its author could not post; it is then not unread;
//   - a message is read, or missing from the unread count, only if its recipient has read the conversation;
//   - nothing that was deleted or has expired returns, and a message gets its conversation's timer;
//   - a recovered account has its backup with the files, returns to its groups, and gets what they wrote meanwhile;
//   - a group keeps an admin who can change it, and no invitation or request to join is lost unnoticed;
//   - a removed device shows nothing that was written after it lost access, and no device anything from before its
//     history limit;
//   - a thief with its keys can neither write in the account's name nor keep the owner's mail from being verified;
//   - old day keys are erased, an account's keys change each week, and no device in use is reported as offline;
//   - no operation hangs, Run never fails, and no work remains queued.
//
// Its only excuses are in limits_test.go, and docs/internals/guarantees.md lists them. TestOracleFindsSabotages builds
// clients with faults, and requires the oracle to find each.
//
// A fault that is not fixed yet is a known failure, with a script in testdata/known and a row in known_test.go that
// describes its situation. Random histories and pairs log the findings in that situation, and pass.
//
// After its check, a random history gets an epilogue and a second check: removed devices listen to the groups, and
// mail expires while one device of each account is off, so that only a repair can deliver it.
//
// # Variables
//
//	MODEL_SCRIPTS   files or patterns for TestScripts to play instead of testdata/*.txt
//	MODEL_PAIRS     a regular expression for the names of the pairs that TestPairs plays; "." for all
//	MODEL_SHARD     a part of those, such as 2/4
//	MODEL_PRINT     1 prints their scripts instead
//	MODEL_SEEDS     seeds for TestRandomHistories, such as 7 or 1-20,530
//	MODEL_COUNT     instead, how many seeds to play from STARLING_SEED on
//	MODEL_STEPS     steps of a history (120)
//	MODEL_NODES     nodes at its start (by the seed's last digit: 3 for 3 and 7, 5 for 9, otherwise 1)
//	MODEL_KEEP      its keep-days (14 for every third seed, otherwise 90)
//	MODEL_OLD       1 begins histories and pairs with old accounts, and 0 with new ones
//	MODEL_CLASSES   classes of actions, such as messages,link; or changes to the default, such as
//	                -restores,-months (all)
//	MODEL_SHRINK    runs to spend on shrinking a failing history (40); 0 turns shrinking off
//	MODEL_OUT       a directory in which to save failing histories as scripts, with their logs
//	MODEL_TRACE     1 prints each command, error and notice
//	MODEL_LOG       whose debug logs to print, such as A1,B2,nodes
//
// Lists are separated by commas. For example:
//
//	MODEL_SEEDS=1-20 MODEL_SHRINK=0 go test -v -run TestRandomHistories ./test/model
//
// A seed fixes the choices of a history, but not keys or the order of goroutines, so a failure may need several
// runs to recur; test/replay fixes those too. Seeds give other histories once the table changes: keep a failure as a script.
//
// # Adding an action
//
// Write a function that calls the client and records in the ledger (ledger_test.go) what users may expect as a
// result. Add a row to the table with its class, weight and parameters; a parameter (params_test.go) both parses
// an argument and proposes arguments for random histories. If the action changes something that devices show,
// add that to the view (view_test.go), and siblings are compared on it. Then use the action in a script.
package model
