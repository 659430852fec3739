package webgate

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// accountKeyFile holds the key of the ACME account. The certificate and its key are beside it, in a file with the
// name of the host.
const accountKeyFile = "acme_account+key"

const (
	orderTimeout = 5 * time.Minute
	renewalCheck = time.Hour // timers stand still while a machine is suspended

	// Pauses after failed orders. An authority that keeps refusing a name allows about one more failure a day.
	retryMin        = time.Minute
	retryMaxSilence = 30 * time.Minute
	retryMaxRefusal = 24 * time.Hour
)

// acmeCerts orders and renews a certificate with the TLS-ALPN-01 challenge.
type acmeCerts struct {
	cfg    Config
	dir    string
	log    *slog.Logger
	client *acmez.Client

	backoff backoff // owned by run

	mu         sync.Mutex
	pair       *tls.Certificate
	superseded bool             // pair is from another authority, and is served only until this one issues its own
	challenge  *tls.Certificate // during an order
	trouble    error            // of the last order
}

func newACMECerts(cfg Config, env Env) (*acmeCerts, error) {
	transport := &http.Transport{DialContext: machinenet.DialContext, DisableKeepAlives: true}
	if env.DialACME != nil {
		transport.DialContext = env.DialACME
	}
	if cfg.ACMERoots != "" {
		text, err := readPEM(cfg.ACMERoots)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, "read web.acme_roots", err)
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(text) {
			return nil, fault.New(fault.Invalid, "read web.acme_roots", "%s holds no certificate", cfg.ACMERoots)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	if cfg.ACME == "" {
		cfg.ACME = letsEncrypt
	}
	a := &acmeCerts{cfg: cfg, dir: env.Dir, log: env.Logger}
	a.client = &acmez.Client{
		Client:           &acme.Client{Directory: cfg.ACME, UserAgent: "swarmd", HTTPClient: &http.Client{Transport: transport}},
		ChallengeSolvers: map[string]acmez.Solver{acme.ChallengeTypeTLSALPN01: a},
	}
	a.loadPair()
	if !env.OrderNow {
		a.loadBackoff()
	}
	return a, nil
}

// get never orders a certificate, so that visitors cannot use up the authority's limits.
func (a *acmeCerts) get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	pair := a.pair
	if slices.Contains(hello.SupportedProtos, acmez.ACMETLS1Protocol) {
		pair = a.challenge
	}
	if pair == nil {
		return nil, fault.New(fault.Unavailable, "", "no certificate yet")
	}
	return pair, nil
}

func (a *acmeCerts) state() (*x509.Certificate, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.pair == nil || a.superseded {
		return nil, a.trouble
	}
	return a.pair.Leaf, a.trouble
}

// run orders a certificate whenever there is none from the authority, or a third of its lifetime is left.
func (a *acmeCerts) run(ctx context.Context) {
	if err := a.adoptPair(); err != nil {
		a.log.Warn("cannot record the authority of the certificate", "err", err)
	}
	_ = retry.Sleep(ctx, a.backoff.left())
	for ctx.Err() == nil {
		if wait := a.untilDue(); wait > 0 {
			_ = retry.Sleep(ctx, min(wait, renewalCheck))
			continue
		}
		err := a.order(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil && a.untilDue() <= 0 {
			err = errors.New("the new certificate is due for renewal already; check this machine's clock")
		}
		limit := retryMaxRefusal
		if problem, refused := errors.AsType[acme.Problem](err); refused {
			err = fmt.Errorf("the authority refuses: %s (%s)", problem.Detail,
				strings.TrimPrefix(problem.Type, acme.ProblemTypeNamespace))
		} else if _, silent := errors.AsType[net.Error](err); silent {
			limit = retryMaxSilence
		}
		a.mu.Lock()
		a.trouble = err
		a.mu.Unlock()
		if err != nil {
			a.pause(ctx, err, limit)
			continue
		}
		a.backoff = backoff{}
		_ = os.Remove(a.backoffFile()) // it rarely exists, and has run out by the next renewal
	}
}

// pause waits after a failed order, twice as long as the last time and at most for limit.
func (a *acmeCerts) pause(ctx context.Context, cause error, limit time.Duration) {
	pause := retry.Double(a.backoff.Pause, retryMin, limit)
	a.backoff = backoff{Settings: a.settings(), Pause: pause, Until: time.Now().Add(pause), Cause: cause.Error()}
	a.log.Warn("the certificate of the web endpoint was not issued", "err", errors.Join(cause, a.storeBackoff()),
		"retry_in", pause)
	_ = retry.Sleep(ctx, pause)
}

// untilDue returns the time until the next order.
func (a *acmeCerts) untilDue() time.Duration {
	leaf, _ := a.state()
	if leaf == nil {
		return 0
	}
	return time.Until(leaf.NotAfter) - leaf.NotAfter.Sub(leaf.NotBefore)/3
}

// order obtains a certificate, serves it and stores it.
func (a *acmeCerts) order(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	accountKey, err := a.accountKey()
	if err != nil {
		return err
	}
	account := acme.Account{PrivateKey: accountKey, TermsOfServiceAgreed: true}
	if a.cfg.Email != "" {
		account.Contact = []string{"mailto:" + a.cfg.Email}
	}
	if account, err = a.client.NewAccount(ctx, account); err != nil { // a known key gets its account
		return err
	}
	key, text, err := newKey()
	if err != nil {
		return err
	}
	chains, err := a.client.ObtainCertificateForSANs(ctx, account, key, []string{a.cfg.Host})
	if err != nil {
		return err
	}
	if len(chains) == 0 {
		return errors.New("the authority sent no certificate")
	}
	text = append(text, chains[0].ChainPEM...)
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return err
	}
	a.mu.Lock()
	a.pair, a.superseded, a.trouble = &pair, false, nil
	a.mu.Unlock()
	return a.storePair(text)
}

// accountKey returns the stored key of the account, which it creates on first use.
func (a *acmeCerts) accountKey() (*ecdsa.PrivateKey, error) {
	path := filepath.Join(a.dir, accountKeyFile)
	text, err := readPEM(path)
	if errors.Is(err, fs.ErrNotExist) {
		key, text, err := newKey()
		if err != nil {
			return nil, err
		}
		if err := os.MkdirAll(a.dir, 0o700); err != nil {
			return nil, err
		}
		return key, safefile.Replace(path, text)
	}
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(text); block != nil {
		if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%s holds no key; delete it to create another account", path)
}

// newKey returns a new key, and its PEM encoding.
func newKey() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalECPrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}

// Present implements acmez.Solver.
func (a *acmeCerts) Present(_ context.Context, c acme.Challenge) error {
	challenge, err := acmez.TLSALPN01ChallengeCert(c)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.challenge = challenge
	return err
}

// CleanUp implements acmez.Solver.
func (a *acmeCerts) CleanUp(context.Context, acme.Challenge) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.challenge = nil
	return nil
}
