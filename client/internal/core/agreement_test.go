package core

import (
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
)

func TestAgreementCompletesOnceTheReplicasEndIsConfirmed(t *testing.T) {
	type comparison struct {
		verdict     Verdict
		cursor, end envelope.Seq
	}
	for _, tt := range []struct {
		name        string
		comparisons []comparison // numbered from 1
		want        uint64       // the last complete one
	}{
		{"nothing more", []comparison{{Agrees, 5, 0}}, 1},
		{"more", []comparison{{Beyond, 5, 7}}, 0},
		{"more after nothing more", []comparison{{Agrees, 5, 0}, {Beyond, 5, 7}}, 1},
		{"the end is not reached", []comparison{{Beyond, 5, 7}, {Beyond, 6, 9}}, 0},
		{"the first end is reached", []comparison{{Beyond, 5, 7}, {Beyond, 6, 9}, {Beyond, 7, 12}}, 1},
		{"each end is reached", []comparison{{Beyond, 5, 7}, {Beyond, 7, 9}, {Beyond, 9, 12}}, 2},
		{"a difference", []comparison{{Agrees, 5, 0}, {Differs, 6, 0}}, 0},
		{"an end from before a difference", []comparison{{Beyond, 5, 7}, {Differs, 6, 0}, {Beyond, 7, 9}}, 0},
	} {
		var a *agreement
		for i, c := range tt.comparisons {
			a = a.after(uint64(i+1), c.verdict, c.cursor, c.end)
		}
		var got uint64
		if a != nil {
			got = a.complete
		}
		if got != tt.want {
			t.Errorf("%s: got comparison %d as complete, want %d", tt.name, got, tt.want)
		}
	}
}
