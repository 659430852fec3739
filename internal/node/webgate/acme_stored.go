package webgate

import (
	"bytes"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/input"
)

// authorityLine begins the file of a certificate, and names the ACME directory that issued it. PEM allows such text.
const authorityLine = "Authority: "

func (a *acmeCerts) pairFile() string    { return filepath.Join(a.dir, a.cfg.Host) }
func (a *acmeCerts) backoffFile() string { return a.pairFile() + "+backoff" }

// loadPair reads the stored certificate, if there is one.
func (a *acmeCerts) loadPair() {
	a.pair, _ = readPair(a.pairFile(), a.pairFile(), a.cfg.Host) // without one, run orders it
	text, err := readPEM(a.pairFile())
	if a.pair == nil || err != nil {
		return
	}
	first, _, _ := strings.Cut(string(text), "\n")
	if authority, named := strings.CutPrefix(first, authorityLine); named {
		a.superseded = authority != a.cfg.ACME
		return
	}
	// Release 0.5 recorded no authority. Let's Encrypt marks its test certificates.
	a.superseded = strings.Contains(a.pair.Leaf.Issuer.String(), "(STAGING)") && !strings.Contains(a.cfg.ACME, "staging")
}

// storePair stores a key and its certificate as issued by the configured authority.
func (a *acmeCerts) storePair(text []byte) error {
	return safefile.Replace(a.pairFile(), append([]byte(authorityLine+a.cfg.ACME+"\n"), text...))
}

// adoptPair records the authority of a certificate of release 0.5, so that a later change is noticed.
func (a *acmeCerts) adoptPair() error {
	if leaf, _ := a.state(); leaf == nil {
		return nil
	}
	text, err := readPEM(a.pairFile())
	if err != nil || bytes.HasPrefix(text, []byte(authorityLine)) {
		return err
	}
	return a.storePair(text)
}

// backoff is the pause after a failed order. It is stored, or a node that keeps restarting would use up the
// authority's limits.
type backoff struct {
	Settings []string      `json:"settings"` // other settings may have removed the cause
	Pause    time.Duration `json:"pause_ns"`
	Until    time.Time     `json:"until"`
	Cause    string        `json:"cause"`
}

func (a *acmeCerts) settings() []string {
	return []string{a.cfg.ACME, a.cfg.ACMERoots, a.cfg.Email, a.cfg.ListenAddr()}
}

// loadBackoff continues the pause of the last run. A file that cannot be read costs one early order.
func (a *acmeCerts) loadBackoff() {
	var b backoff
	text, err := input.ReadFile(a.backoffFile(), 1<<20)
	if err != nil || json.Unmarshal(text, &b) != nil || !slices.Equal(b.Settings, a.settings()) || a.untilDue() > 0 {
		return
	}
	a.backoff, a.trouble = b, errors.New(b.Cause)
}

// left returns the rest of the pause. A clock that was set back does not prolong it.
func (b backoff) left() time.Duration { return min(time.Until(b.Until), b.Pause, retryMaxRefusal) }

func (a *acmeCerts) storeBackoff() error {
	text, err := json.Marshal(a.backoff)
	if err != nil {
		return err
	}
	return safefile.Replace(a.backoffFile(), text)
}
