package webgate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"regexp"
	"sync"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

// maxPEM bounds a file of certificates or keys.
const maxPEM = 1 << 20

var pemBoundary = regexp.MustCompile(`-----(BEGIN|END) [A-Z0-9 ]+-----`)

// readPEM reads a PEM file as editors save it and as cat joins it: with indented lines, or without a line break
// between two blocks.
func readPEM(path string) ([]byte, error) {
	text, err := input.ReadFile(path, maxPEM)
	if err != nil {
		return nil, err
	}
	return input.Lines(pemBoundary.ReplaceAll(text, []byte("\n$0\n"))), nil
}

// readPair reads a certificate chain for host and its key, which may be in one file. Errors: Invalid.
func readPair(certFile, keyFile, host string) (*tls.Certificate, error) {
	cert, err := readPEM(certFile)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "read certificate", err)
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "read the certificate's key", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err == nil {
		err = pair.Leaf.VerifyHostname(host)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "use certificate "+certFile, err)
	}
	return &pair, nil
}

// certFiles is a certificate that another program renews.
type certFiles struct {
	cfg Config

	mu      sync.Mutex
	read    [2]fileVersion
	pair    *tls.Certificate // the last good one
	trouble error            // of the last reading
}

type fileVersion struct{ modified, size int64 }

func newCertFiles(cfg Config) (*certFiles, error) {
	f := &certFiles{cfg: cfg}
	_, err := f.refresh()
	return f, err
}

// refresh reads the files again if they have changed or were unusable. It keeps the last good pair, because a
// renewal replaces one file after the other.
func (f *certFiles) refresh() (*tls.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var now [2]fileVersion
	for i, path := range []string{f.cfg.Cert, f.cfg.Key} {
		if info, err := os.Stat(path); err == nil {
			now[i] = fileVersion{info.ModTime().UnixNano(), info.Size()}
		}
	}
	if f.pair != nil && f.trouble == nil && now == f.read {
		return f.pair, nil
	}
	pair, err := readPair(f.cfg.Cert, f.cfg.Key, f.cfg.Host)
	if err == nil {
		f.pair = pair
	}
	f.read, f.trouble = now, err
	return f.pair, err
}

func (f *certFiles) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair, _ := f.refresh() // state reports the error
	return pair, nil
}

func (f *certFiles) state() (*x509.Certificate, error) {
	pair, err := f.refresh()
	return pair.Leaf, err
}

func (f *certFiles) run(context.Context) {}
