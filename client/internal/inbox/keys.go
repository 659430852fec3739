package inbox

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// metaUnopened counts the mail that could not be decrypted.
	metaUnopened = store.NumberKey("unopened")
	// MetaOnlineAt is when the device was last known to be online, to the hour.
	MetaOnlineAt = store.TimeKey("online_at")
	// metaOnlineKeep is the cluster's keep-days at that time.
	metaOnlineKeep = store.NumberKey("online_keep")
	// MetaReturnedAt is when the device last returned from an absence in which mail could expire.
	MetaReturnedAt = store.TimeKey("returned_at")
	// MetaRoomBytes is the size of the mail that was fetched since the last check of the quota.
	MetaRoomBytes = store.NumberKey("room_bytes")
	// MetaNewestMail is when the own inbox stored the mail that was fetched last.
	MetaNewestMail = store.TimeKey("newest_mail")
	// metaTurn holds when each account's last turn began.
	metaTurn = store.Prefix[store.TimeKey]("answers/turn/")
	// metaRefilled holds when each account has turnsAtOnce again.
	metaRefilled = store.Prefix[store.TimeKey]("answers/refilled/")
	// metaOwed holds the message IDs that wait for each account's next turn.
	metaOwed = store.Prefix[store.BytesKey]("answers/owed/")
)
