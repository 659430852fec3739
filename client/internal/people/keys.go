package people

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// metaLag holds a lag for each contact whose log on a continued cluster may lack pinned generations.
	metaLag = store.Prefix[store.JSONKey[lag]]("lag/")
	// MetaProfileChanged is when the account's name or picture changed.
	MetaProfileChanged = store.TimeKey("profile_changed")
	// metaPinsKept is the root key for which KeepPins has run.
	metaPinsKept = store.BytesKey("pins_kept")
	// metaTagKey holds the key of each other account's push tags.
	metaTagKey = store.Prefix[store.BytesKey]("push/tag/")
	// metaOwnChain holds the chain of previews that this device has given each contact.
	metaOwnChain = store.Prefix[store.JSONKey[ownChain]]("push/own_chain/")
	// metaChainsVersion counts the changes of metaOwnChain, other than the passing of days.
	metaChainsVersion = store.NumberKey("push/chains_version")
	// metaReaderChains holds the chains that each contact's devices have given this account.
	metaReaderChains = store.Prefix[store.JSONKey[[]readerChain]]("push/chains/")
	// metaChainsDay is the day on which the chains were last advanced.
	metaChainsDay = store.NumberKey("push/chains_day")
)
