package devicesync

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Version identifies the acknowledged state of a document: equal versions mean equal contents. It is "" for
// an empty document.
func (r *Replica) Version(doc Doc) string {
	return r.hashOf(doc, func(k subjectKey) []entry { return r.subjects[k].settled })
}

// LastingVersion is Version without what Collect will drop, which each device does at a time of its own.
func (r *Replica) LastingVersion(doc Doc) string {
	return r.hashOf(doc, func(k subjectKey) []entry { return r.collected(k, slices.Clone(r.subjects[k].settled)) })
}

func (r *Replica) hashOf(doc Doc, entriesOf func(subjectKey) []entry) string {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(r.subjects)), func(k subjectKey) bool { return k.doc != doc })
	h, empty := sha256.New(), true
	for _, k := range sortKeys(keys) {
		if entries := entriesOf(k); len(entries) > 0 {
			h.Write(encodeEntries(versionSnapshot, entries))
			empty = false
		}
	}
	if empty {
		return ""
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// Pending returns the number of unacknowledged changes of a document.
func (r *Replica) Pending(doc Doc) (n int) {
	for k, s := range r.subjects {
		if k.doc == doc {
			n += len(s.dirty)
		}
	}
	return n
}

// ChangedAt returns when a Latest field was given its value, in Unix milliseconds by the clocks of the
// account's devices; 0: it has none.
func (r *Replica) ChangedAt(f Field, subject string) unixms.Time {
	if e := r.read(key{field: f, subject: subject}); e != nil && f.Shape == Latest {
		return e.clock.Wall
	}
	return 0
}

// RemovedBy returns the device that last removed a subject, or zero if no removal is acknowledged.
func (r *Replica) RemovedBy(doc Doc, subject string) ident.DeviceID {
	return r.removedAt(subjectKey{doc, subject}).Device
}

// Writers returns the devices that gave the Latest fields of a subject their values.
func (r *Replica) Writers(doc Doc, subject string) (devices []ident.DeviceID) {
	s := r.subjects[subjectKey{doc, subject}]
	if s == nil {
		return nil
	}
	for _, e := range slices.Concat(s.settled, s.dirty) {
		if e.key.field.Shape != Latest {
			continue
		}
		if current := r.read(e.key); current != nil && !slices.Contains(devices, current.clock.Device) {
			devices = append(devices, current.clock.Device)
		}
	}
	return devices
}

// Written returns the clock at which a Latest field got its value or, if it has none, at which its subject was removed. It
// is zero if there is neither.
func (r *Replica) Written(f Field, subject string) Clock {
	if e := r.read(key{field: f, subject: subject}); e != nil {
		return e.clock
	}
	return r.removedAt(subjectKey{f.Doc, subject})
}

// AllSubjects is like Subjects, but includes those that were removed.
func (r *Replica) AllSubjects(doc Doc) (subjects []string) {
	for k := range r.subjects {
		if k.doc == doc {
			subjects = append(subjects, k.name)
		}
	}
	slices.Sort(subjects)
	return subjects
}
