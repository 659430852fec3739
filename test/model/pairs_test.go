package model

import (
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// maxPairs bounds the time of a whole run.
const maxPairs = 2250

// A pair is a procedure with one disturbance. Its name is PROCEDURE.GAP.PARTY.DISTURBANCE.
type pair struct {
	name   string
	script script
	opened int // the number of lines that create its accounts and its group
}

// isOld reports whether the pair is played with old accounts. Half of the pairs are, and the seed decides which.
func (p pair) isOld(t *testing.T) bool {
	lot := uint64(crc32.ChecksumIEEE([]byte(p.name))) + testenv.Seed()
	return number(t, "MODEL_OLD", int(lot%2)) == 1
}

// aged returns the script with accounts and a group that are over a year old.
func (p pair) aged() script {
	s := p.script
	s.lines = slices.Insert(slices.Clone(s.lines), p.opened, mustParseLine("age"))
	return s
}

// allPairs returns each procedure undisturbed, and with each disturbance of each party in each gap. Of those with the
// same script, it returns the first.
func allPairs() (pairs []pair) {
	seen := map[string]bool{}
	add := func(name string, w *scriptWriter) {
		if text := w.script.String(); !w.impossible && !seen[text] {
			seen[text] = true
			pairs = append(pairs, pair{name, w.script, w.opened})
		}
	}
	nothing := disturbance{harmless: true, apply: func(w *scriptWriter, _ string) { w.write(settle) }}
	for _, p := range procedures {
		add(p.name+".undisturbed", p.disturbed(0, "", nothing))
		for gap, s := range p.steps {
			if s.parties == "" {
				continue
			}
			for party := range strings.FieldsSeq(s.parties) {
				for _, d := range partyDisturbances {
					add(strings.Join([]string{p.name, s.name, party, d.name}, "."), p.disturbed(gap, party, d))
				}
			}
			for _, d := range operatorDisturbances {
				add(strings.Join([]string{p.name, s.name, "operator", d.name}, "."), p.disturbed(gap, "", d))
			}
		}
	}
	return pairs
}

// disturbed writes the procedure with a disturbance after the step with the index gap.
func (p procedure) disturbed(gap int, party string, d disturbance) *scriptWriter {
	w := newScriptWriter(p.keepDays)
	w.open(p)
	if d.prepare != nil {
		d.prepare(w, party)
	}
	w.write("delete B1 regret; delete B1 regret-all; %s", settle)
	for _, s := range p.steps[:gap] {
		w.write("%s; %s", s.script, settle)
	}
	w.write("%s", p.steps[gap].script)
	for _, s := range p.steps[gap+1:] {
		w.remaining = append(w.remaining, mustParseLine(s.script+"; "+settle)...)
	}
	w.tolerant = !d.harmless
	d.apply(w, party)
	w.proceed(len(w.remaining))
	w.probe(p)
	return w
}

// sampledPairs are played by the gate.
var sampledPairs = []string{
	"link.linked.B1.loses-device",
	"revoke.revoked.B3.blocks-A",
	"recover.recovered.B2.links-old",
	"back-up.updated.B1.loses-device",
	"take-over.completed.C1.loses-device",
	"restore.restored.B1.sets-timer",
	"continue.admin-moved.B1.closed",
	"invite.invited.C1.away-long",
	"join.asked.C1.closed",
	"rejoin.waiting.A1.away-9d",
	"delete-account.ready.B1.links-old",
	"join.published.A1.only-commands",
	"restore.restored.B1.only-commands",
}

func TestSampledPairs(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	sample := filter(allPairs(), func(p pair) bool { return slices.Contains(sampledPairs, p.name) })
	if len(sample) != len(sampledPairs) {
		t.Errorf("got %d pairs, want the %d of %q", len(sample), len(sampledPairs), sampledPairs)
	}
	for _, p := range sample {
		runPair(t, p)
	}
}

// TestPairs plays the pairs that the environment selects; see the package's documentation.
func TestPairs(t *testing.T) {
	testenv.Slow(t)
	if os.Getenv("MODEL_PAIRS") == "" {
		t.Skip("set MODEL_PAIRS, or run .ci/long pairs")
	}
	for _, p := range chosenPairs(t) {
		if os.Getenv("MODEL_PRINT") == "1" {
			fmt.Printf("# %s\n%s\n", p.name, p.script)
		} else {
			runPair(t, p)
		}
	}
}

func chosenPairs(t *testing.T) (chosen []pair) {
	wanted, err := regexp.Compile(os.Getenv("MODEL_PAIRS"))
	if err != nil {
		t.Fatalf("MODEL_PAIRS: %v", err)
	}
	shard, shards := 1, 1
	if text := os.Getenv("MODEL_SHARD"); text != "" {
		_, err := fmt.Sscanf(text, "%d/%d", &shard, &shards)
		if err != nil || shard < 1 || shard > shards {
			t.Fatalf("MODEL_SHARD: got %q, want a shard and their number, such as 2/4", text)
		}
	}
	for i, p := range allPairs() {
		if i%shards == shard-1 && wanted.MatchString(p.name) {
			chosen = append(chosen, p)
		}
	}
	if len(chosen) == 0 {
		t.Fatalf("MODEL_PAIRS: no pair of the shard matches %q", wanted)
	}
	return chosen
}

func runPair(t *testing.T, p pair) {
	t.Run(p.name, func(t *testing.T) {
		t.Parallel()
		if p.isOld(t) {
			t.Log("with old accounts: repeat with MODEL_OLD=1")
			p.script = p.aged()
		}
		out := playScript(t, p.script, false, nil)
		for _, f := range filter(out.findings, isKnown) {
			t.Logf("known failure %s: %v", f.known, f)
		}
		out.findings = unknown(out.findings)
		for _, f := range out.findings {
			t.Error(f)
		}
		if len(out.findings) > 0 {
			saveHistory(t, annotate(out), out.log)
		}
	})
}

func TestPairsCoverEveryDisturbanceOfEveryProcedure(t *testing.T) {
	testenv.Slow(t)
	pairs := allPairs()
	if len(pairs) > maxPairs {
		t.Errorf("got %d pairs, want at most %d", len(pairs), maxPairs)
	}
	for _, p := range procedures {
		for _, d := range slices.Concat(partyDisturbances, operatorDisturbances) {
			combines := func(x pair) bool {
				return strings.HasPrefix(x.name, p.name+".") && strings.HasSuffix(x.name, "."+d.name)
			}
			if !slices.ContainsFunc(pairs, combines) {
				t.Errorf("got no pair of %s and %s", p.name, d.name)
			}
		}
	}
}
