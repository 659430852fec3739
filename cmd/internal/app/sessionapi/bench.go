package sessionapi

import "time"

// BenchDeliver is how long messages took from Send to the event of an online recipient; kind bench.deliver.
type BenchDeliver struct {
	Cluster string  `json:"cluster"`
	N       int     `json:"n"`
	Size    int     `json:"size"`
	Hops    int     `json:"hops"`
	P50     float64 `json:"p50_ms"`
	P90     float64 `json:"p90_ms"`
	P99     float64 `json:"p99_ms"`
	Max     float64 `json:"max_ms"`
	Mean    float64 `json:"mean_ms"`

	// Bytes between the sender and its guard, with TLS, for each message.
	Sent     int `json:"sent_bytes"`
	Received int `json:"received_bytes"`
}

// BenchStore is the rate of stores that a majority of replicas wrote to disk; kind bench.store.
type BenchStore struct {
	Cluster string          `json:"cluster"`
	Size    int             `json:"size"`
	Via     string          `json:"via"`
	Results []BenchStoreRun `json:"results"`
}

// BenchStoreRun is one run with a given number of concurrent clients.
type BenchStoreRun struct {
	Clients   int     `json:"clients"`
	Stores    int     `json:"stores"`
	Seconds   float64 `json:"seconds"`
	PerSecond float64 `json:"per_second"`
	P50       float64 `json:"p50_ms"`
	P99       float64 `json:"p99_ms"`
	Processor float64 `json:"processor_ms"` // of all processes that were counted, for each store
}

// BenchFailover is how long delivery stalled after a node was killed; kind bench.failover.
type BenchFailover struct {
	Nodes   int                 `json:"nodes"`
	Rounds  int                 `json:"rounds"`
	Results []BenchFailoverRole `json:"results"`
}

// BenchFailoverRole summarizes the rounds in which the killed node had a given role.
type BenchFailoverRole struct {
	Role   string            `json:"role"`
	Leads  int               `json:"leads"` // rounds in which the killed node led either user's swarm
	Stored BenchFailoverWait `json:"stored"`
	Pushed BenchFailoverWait `json:"pushed"`
}

// BenchFailoverWait summarizes the longest wait of each round.
type BenchFailoverWait struct {
	Median float64 `json:"median_ms"`
	Max    float64 `json:"max_ms"`
}

// BenchGroup is how long messages to a group took, and what a removal cost; kind bench.group.
type BenchGroup struct {
	Cluster  string      `json:"cluster"`
	Form     string      `json:"form"`
	Members  int         `json:"members"`
	Messages int         `json:"messages"`
	Size     int         `json:"size"`
	Hops     int         `json:"hops"`
	Circuits float64     `json:"circuits_s"`
	Fill     float64     `json:"fill_s"`
	Enter    float64     `json:"enter_s"`
	Push     BenchSpread `json:"push"` // each message at each member
	All      BenchSpread `json:"all"`  // each message at the last member
	// one text to each member's inbox in turn, extrapolated
	Pairwise BenchPairwise `json:"pairwise"`
	Removal  BenchRemoval  `json:"removal"`
}

// BenchSpread summarizes a set of durations.
type BenchSpread struct {
	P50 float64 `json:"p50_ms"`
	P99 float64 `json:"p99_ms"`
	Max float64 `json:"max_ms"`
}

// BenchPairwise is the baseline for a group: the same text sent to each inbox in turn.
type BenchPairwise struct {
	Measured int     `json:"measured"` // inboxes
	Each     float64 `json:"mean_ms"`
	All      float64 `json:"all_ms"`   // extrapolated to all members
	Ratio    float64 `json:"to_group"` // all_ms divided by the median of the group's all
}

// BenchRemoval is what the removal of one member cost.
type BenchRemoval struct {
	Make        float64     `json:"make_ms"`
	Store       float64     `json:"store_ms"`
	AdminBytes  int         `json:"admin_bytes"`
	CommitBytes int         `json:"commit_bytes"` // for every member
	SlotBytes   int         `json:"slot_bytes"`   // for each member
	Renewed     BenchSpread `json:"renewed"`      // members have the new keys
}

// Milliseconds is a duration in JSON, to the microsecond.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// BenchFile is the speed of a file transfer between two devices; kind bench.file. Rates are in MB (1,000,000
// bytes) per second.
type BenchFile struct {
	Cluster   string  `json:"cluster"`
	Size      int64   `json:"size"`
	Hops      int     `json:"hops"`
	Rate      float64 `json:"mb_per_second"` // from Send to the recipient's last byte
	Sealed    float64 `json:"sealed_ms"`     // until Send returned
	Up        float64 `json:"up_per_second"` // from then until the recipient had the message
	Down      float64 `json:"down_per_second"`
	FirstByte float64 `json:"first_byte_ms"`               // after the recipient asked for the file
	Memory    int64   `json:"memory"`                      // peak of the process with both clients, in bytes
	Idle      float64 `json:"message_p50_ms"`              // of messages of 1 KiB, when nothing else is sent
	Busy      float64 `json:"message_beside_p50_ms"`       // while the file is being uploaded
	Direct    float64 `json:"direct_per_second,omitempty"` // the same chunks stored without relays
	Copy      float64 `json:"copy_per_second,omitempty"`   // the file over TLS on loopback, to a synced file
}

// BenchWAN holds the results of a benchmark on a simulated network; kinds bench.wan and bench.overload.
type BenchWAN struct {
	Delay float64       `json:"delay_ms"`     // of every link, one way
	Mbit  float64       `json:"mbit"`         // rate of clients' lines; 0: unlimited
	Loss  float64       `json:"loss_percent"` // on clients' lines
	Rows  []BenchWANRow `json:"rows"`

	// Only in bench.overload.
	Users    int     `json:"users,omitempty"`
	NodeMbit float64 `json:"node_mbit,omitempty"` // rate of nodes' lines
}

// BenchWANRow is one figure of BenchWAN.
type BenchWANRow struct {
	Name     string  `json:"name"`
	What     string  `json:"what"`
	Unit     string  `json:"unit"` // "delays" are one-way link delays
	N        int     `json:"n"`    // samples
	Measured float64 `json:"measured"`
	Least    float64 `json:"least"`
	Most     float64 `json:"most"`
	Floor    float64 `json:"floor,omitempty"`    // the best that the protocol allows
	Wanted   float64 `json:"wanted,omitempty"`   // an upper limit
	AtLeast  bool    `json:"at_least,omitempty"` // wanted is a lower limit
	Met      bool    `json:"met"`
}
