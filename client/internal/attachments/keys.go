package attachments

import "github.com/starling-swarm/starling/client/internal/store"

// metaDownloadSize is the user's limit for the download queue, in decimal.
const metaDownloadSize = store.BytesKey("download_size")
