package devices

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// MetaUnreadable counts the mail that predates this device, until the user is notified.
	MetaUnreadable = store.NumberKey("unreadable")
	// MetaRecordsUntil is generation<<32 | day up to which day records are published.
	MetaRecordsUntil = store.NumberKey("records_until")
	// metaFetched is the time up to which this device has fetched and opened everything.
	metaFetched = store.TimeKey("fetched")
	// metaReported is when it last queued a report of that time for the other devices.
	metaReported = store.TimeKey("reported")
	// MetaFetchedBy holds the reported time of each other device.
	MetaFetchedBy = store.Prefix[store.TimeKey]("fetched/")
	// metaWarned holds when the user was warned about each silent device.
	metaWarned = store.Prefix[store.TimeKey]("silent/")
	// metaCollectUpTo is the oldest fetch time among the devices, as recorded at metaCollectAfter.
	metaCollectUpTo = store.TimeKey("collect/up_to")
	// metaCollectAfter is when metaCollectUpTo was recorded.
	metaCollectAfter = store.TimeKey("collect/after")
	// metaSlotKeyReused is the time of the first generation that the kept slot key opens.
	metaSlotKeyReused = store.TimeKey("slot_key_reused")
	// metaRoomAt is when the own mailbox's usage was last checked.
	metaRoomAt = store.TimeKey("room_at")
	// metaRoomTold is set once the user was warned that the mailbox is nearly full.
	metaRoomTold = store.FlagKey("room_told")
	// metaSpent is the time up to which the own inbox was emptied.
	metaSpent = store.TimeKey("spent")
	// metaUntold holds the Occasion of each contact's scheduled greeting.
	metaUntold = store.Prefix[store.NumberKey]("untold/")
	// metaAudit describes a removal that is under way.
	metaAudit = store.JSONKey[audit]("review/audit")
	// metaReview is the open review.
	metaReview = store.JSONKey[Review]("review")
	// metaRecovery describes a recovery from before its generation is sent until its last step.
	metaRecovery = store.JSONKey[recovery]("recovery")
	// metaLink does the same for each device that this one links.
	metaLink = store.Prefix[store.JSONKey[link]]("link/")
	// metaLinkAnswer is the last answer to a device invitation: mailbox, device ID and encrypted bytes.
	metaLinkAnswer = store.BytesKey("link_answer")
	// metaKeeper is the public key of the keeper: see admission.go.
	metaKeeper = store.BytesKey("keeper")
	// metaReclaim is the last signed admission.Reclaim.
	metaReclaim = store.BytesKey("reclaim")
	// metaListed identifies the device list that was last published to the cluster.
	metaListed = store.BytesKey("listed")
)
