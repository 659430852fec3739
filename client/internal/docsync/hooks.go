package docsync

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// UpkeepDue signals that a periodic job, such as SnapshotIfDue or PublishAccess, has work. It may run inside a transaction.
	UpkeepDue func()
	// ScheduleChanged runs after a transaction in which another device's delta has changed the scheduled messages.
	ScheduleChanged func()
}
