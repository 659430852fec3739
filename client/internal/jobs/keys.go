package jobs

import "github.com/starling-swarm/starling/client/internal/store"

// metaRecords is the package's key in the store's table meta. It holds the record of each job or item, by task.name.
const metaRecords = store.JSONKey[map[string]record]("jobs")
