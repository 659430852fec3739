// Package year simulates a family's year in fake time. The package has only tests.
//
// Ten people with fourteen devices use direct chats, groups and photos on about 60 days; the time between those is skipped.
// Each device has a habit: daily use, seconds at a time, commands only, a visit a month, a drawer. None stays away for longer
// than keep-days, and few are online together. One person has the history backup all year, loses his phone, and recovers
// his account a week later. One group has a timer, and another is taken over.
//
// The oracle has no exceptions. Once the nodes have stored something, every device that is entitled to it must show it
// after a minute online, in one visit or several, whoever else is online; a command counts as ten seconds. No message fails,
// no device is removed or warned, and at the end every file opens without a connection. The nodes' writes, and their disk
// use apart from the backup, must level off.
//
// STARLING_SEED chooses the year. To add something that happens once, add a row to events (events_test.go). To add
// something that people do every day, add a row to actions (actions_test.go), and record its result as a fact.
package year
