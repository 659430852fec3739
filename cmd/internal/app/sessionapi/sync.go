package sessionapi

import "github.com/starling-swarm/starling/client"

// SyncStatus describes the documents that an account's devices share and the progress of each device; kind
// sync.status.
type SyncStatus struct {
	Documents []Document   `json:"documents"`
	Devices   []DeviceSync `json:"devices"`
	Queued    int          `json:"queued,omitempty" jsonschema:"messages that wait in this device's outbox"`

	Digest  string            `json:"digest,omitempty" jsonschema:"equal on devices of one release that agree"`
	Digests map[string]string `json:"digests,omitempty" jsonschema:"a digest for each part, such as messages or contacts"`

	Failing []JobFailure `json:"failing,omitempty" jsonschema:"background jobs of this device that have failed at least three times in a row"`
}

// JobFailure is a background job that keeps failing.
type JobFailure struct {
	Job      string `json:"job"`
	Attempts int    `json:"attempts"`
	Since    Millis `json:"since"`
	Cause    string `json:"cause"` // of the last attempt
}

// Document is a map of settings or contacts that all devices share.
type Document struct {
	Name     string `json:"name"`
	Version  string `json:"version"` // equal on devices with the same content
	Pending  int    `json:"pending"`
	MergedAt Millis `json:"merged_at"`
}

// DeviceSync is the sync progress of one device.
type DeviceSync struct {
	ID     string `json:"id"`
	Label  string `json:"label,omitempty"`
	Behind *int   `json:"behind"` // null until the device reports
}

// SyncStatusOf returns the document for a sync status.
func SyncStatusOf(s client.SyncStatus) SyncStatus {
	doc := SyncStatus{Documents: []Document{}, Devices: []DeviceSync{}, Queued: s.Queued, Digest: s.Digest, Digests: s.Digests}
	for _, d := range s.Documents {
		doc.Documents = append(doc.Documents,
			Document{Name: d.Name, Version: d.Version, Pending: d.Pending, MergedAt: Millis(d.MergedAt)})
	}
	for _, d := range s.Devices {
		out := DeviceSync{ID: d.ID.String(), Label: d.Label}
		if d.Known {
			out.Behind = &d.Behind
		}
		doc.Devices = append(doc.Devices, out)
	}
	for _, f := range s.Failing {
		doc.Failing = append(doc.Failing, JobFailure{Job: f.Job, Attempts: f.Attempts, Since: Millis(f.Since), Cause: f.Cause})
	}
	return doc
}

// SyncChange is a change made by another device; kind sync.change.
type SyncChange struct {
	Document string `json:"document"`
	Subject  string `json:"subject,omitempty"` // account or conversation ID
	At       Millis `json:"at"`
}
