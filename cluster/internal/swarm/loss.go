package swarm

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/envelope"
)

// describeLoss counts lost envelopes by the kind of their data, for the operator.
func describeLoss(loss mailstore.Loss) string {
	total, kinds := 0, make(map[string]int)
	for ns, count := range loss {
		total += count
		kinds[kindOfData(ns)] += count
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		parts = append(parts, fmt.Sprintf("%s: %d", kind, kinds[kind]))
	}
	return fmt.Sprintf("envelopes were lost to a damaged disk: %d (%s)", total, strings.Join(parts, ", "))
}

func kindOfData(ns envelope.Namespace) string {
	switch ns {
	case envelope.Inbox, envelope.GroupMail:
		return "messages"
	case envelope.Blobs:
		return "parts of files or history backups"
	case envelope.Certs, envelope.Devices, envelope.Contest:
		return "account keys"
	case envelope.Days:
		return "day keys"
	case envelope.Vault, envelope.Sync:
		return "data shared by devices"
	case envelope.GroupLog, envelope.GroupSlots:
		return "group logs and keys"
	case envelope.Name:
		return "usernames"
	}
	return "other"
}
