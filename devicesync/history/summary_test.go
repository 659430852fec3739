package history_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

const dayMS = 24 * 3600 * 1000

func fullSummary(floor, at unixms.Time) *history.Summary {
	s := &history.Summary{Device: ident.DeviceID{1}, Answer: true, Floor: floor, At: at, Extras: 7}
	for i := range history.Spans(floor, at) {
		s.Sums = append(s.Sums, uint64(i))
	}
	return s
}

func TestSpansCoverTheWindowWithoutGaps(t *testing.T) {
	for _, tt := range []struct {
		name             string
		floor, end, from unixms.Time
		spans            int
	}{
		{"most", 0, 201*dayMS - 1, 110 * dayMS, 89 + 48},
		{"midnight", 0, 200 * dayMS, 110 * dayMS, 89 + 24},
		{"floor", 190*dayMS + 5, 200 * dayMS, 190*dayMS + 5, 9 + 24},
	} {
		spans, next := history.Spans(tt.floor, tt.end), tt.from
		for _, s := range spans {
			if s.From != next || s.To <= s.From {
				t.Fatalf("%s: got the span %v, want one from %d", tt.name, s, next)
			}
			next = s.To
		}
		if next != tt.end || len(spans) != tt.spans {
			t.Errorf("%s: got %d spans up to %d, want %d up to %d", tt.name, len(spans), next, tt.spans, tt.end)
		}
	}
	if spans := history.Spans(5, 5); len(spans) != 0 {
		t.Errorf("no time: got %v, want no spans", spans)
	}
}

func TestSummarySurvivesEncoding(t *testing.T) {
	want := fullSummary(0, 201*dayMS-1)
	b := want.Encode()
	if got, err := history.DecodeSummary(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if _, err := history.DecodeSummary(b[:len(b)-1]); !errors.Is(err, fault.Corrupt) {
		t.Errorf("truncated: got %v, want corrupt", err)
	}
}

// Release 0.7 reads only the first version, so its bytes must not change.
func TestSummaryHasTwoVersions(t *testing.T) {
	const common = "01000000000000000000000000000000" + "01" + "0000000000000002" + "0000000000000003" + "0000000000000004"
	const span = "00" + "0000000000000005"
	for want, earlier := range map[string]*history.Earlier{
		"01" + common + span: nil,
		"02" + common + "0000000000000006" + "0000000000000007" + span: {Deletions: 6, Drafts: 7},
		"02" + common + "0000000000000000" + "0000000000000000" + span: {},
	} {
		s := &history.Summary{Device: ident.DeviceID{1}, Answer: true, Floor: 2, At: 3, Extras: 4, Sums: []uint64{5}, Earlier: earlier}
		b := s.Encode()
		if got := hex.EncodeToString(b); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got, err := history.DecodeSummary(b); err != nil || !reflect.DeepEqual(got, s) {
			t.Errorf("got %+v, %v, want %+v", got, err, s)
		}
		for _, version := range []byte{0, 3} {
			b[0] = version
			if _, err := history.DecodeSummary(b); !errors.Is(err, fault.Corrupt) {
				t.Errorf("version %d: got %v, want corrupt", version, err)
			}
		}
	}
}

func TestRepairManifestSurvivesEncoding(t *testing.T) {
	m := manifest()
	m.Repair = true
	if got, err := history.DecodeManifest(m.Encode()); err != nil || !got.Repair || got.Mailbox() != m.Mailbox() {
		t.Errorf("got %v, %v, want the repair %v", got, err, m)
	}
}

func TestStateRecordsSurviveEncoding(t *testing.T) {
	unsent := &history.Unsent{Message: ident.MessageID{1}, Device: ident.DeviceID{2}, Cause: "why"}
	draft := &history.Draft{Conversation: "05ab", At: 3, Text: "text"}
	p := history.NewPacker(history.MaxRecords)
	p.Unsent(unsent)
	p.Draft(draft)
	offer := &history.Offer{From: ident.AccountID{4}, Seed: [32]byte{5}, Name: "kestrel"}
	p.Offer(offer)
	profile := &history.Profile{Account: ident.AccountID{6}, PictureAt: 7, Picture: []byte("smile"), UsernameAt: 8, Username: "wren"}
	p.Profile(profile)
	name := &history.GroupName{Account: ident.AccountID{9}, Group: ident.GroupID{10}, Passed: true, Name: "Ben"}
	p.GroupName(name)
	var got []history.Record
	err := history.Read(p.Bytes(), func(r history.Record) { got = append(got, r) })
	if want := []history.Record{unsent, draft, offer, profile, name}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func FuzzDecodeSummary(f *testing.F) {
	f.Add(fullSummary(199*dayMS, 200*dayMS).Encode())
	f.Add((&history.Summary{Earlier: &history.Earlier{Deletions: 1, Drafts: 2}}).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := history.DecodeSummary(b)
		if err == nil && !bytes.Equal(s.Encode(), b) {
			t.Errorf("%x decodes but does not encode to itself", b)
		}
	})
}
