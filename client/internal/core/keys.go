package core

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
)

// The package's keys in the store's table meta.
const (
	// metaMissed is the certificate of a generation that a contact knows, while this device lacks it.
	metaMissed = store.BytesKey("missed")
	// metaRejects maps the ID of a contact to the missed certificate that the contact has sent.
	metaRejects = store.Prefix[store.BytesKey]("missed/")
	// MetaCursor is the sequence number up to which the own mailbox has been applied. It is written in the same transaction as
	// the envelopes, and is the only record of what was received.
	MetaCursor = store.NumberKey("cursor")
	// metaUnconfirmed is the own mailbox's Unconfirmed, which is written with the cursor.
	metaUnconfirmed = store.BytesKey("tail")
	// metaAdoption holds the changes of the generation that is being adopted.
	metaAdoption = store.JSONKey[account.Adoption]("adoption")
	// metaFence is the fenceRecord, which detects copies of the profile.
	metaFence = store.BytesKey("fence")
	// metaClock is the latest time that this device has accepted as past.
	metaClock = store.TimeKey("clock")
	// metaLastTime is the client time at which the device was last online. Unlike metaClock, it follows a cluster whose clock is
	// set back.
	metaLastTime = store.TimeKey("last_time")
	// metaSkew is the client time minus the local clock at metaLastTime, in nanoseconds as a signed number.
	metaSkew = store.NumberKey("skew")
	// metaNoFloor is the ID of this device, if it is to have messages from before it joined.
	metaNoFloor = store.BytesKey("no_floor")
	// MetaDoubtAt is when the devices last had a reason to differ.
	MetaDoubtAt = store.TimeKey("doubt_at")
	// MetaDroppedAt is when mail or copies that another device may lack were last deleted for room.
	MetaDroppedAt = store.TimeKey("dropped_at")
	// MetaLandmarkRead is the landmark of the last envelope that was read from the own mailbox.
	MetaLandmarkRead = store.BytesKey("witness/read")
	// metaLandmarkToken is the landmark of the last fencing token that was stored there.
	metaLandmarkToken = store.BytesKey("witness/token")
	// metaUnchecked holds the landmarks from before the current connection.
	metaUnchecked = store.BytesKey("witness/unchecked")
	// metaAdminSets is 1 + the directory's AdminSet at the last check for a restore.
	metaAdminSets = store.NumberKey("witness/signers")
	// metaLosses is the directory's count of losses at that check.
	metaLosses = store.NumberKey("witness/losses")
	// metaRestoring is not 0 while a restored cluster may not know this device's keys: see restoringKeys.
	metaRestoring = store.NumberKey("restoring")
	// MetaRestoredAt is when the last restore was detected.
	MetaRestoredAt = store.TimeKey("restored_at")
	// metaRestoreTime is when it happened or, if the directory does not say, was detected.
	metaRestoreTime = store.TimeKey("restore_time")
	// metaDamageTime is when this device first saw the directory's present count of losses.
	metaDamageTime = store.TimeKey("damage_time")
	// MetaRestore is not 0 until the data that a restore has lost is stored again. Package client counts it down.
	MetaRestore = store.NumberKey("restore")
)
