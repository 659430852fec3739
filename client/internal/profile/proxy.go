package profile

import (
	"errors"
	"path/filepath"

	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/internal/fault"
)

// proxyFile holds the URL of the profile's proxy. It is not in the store, so that a repair cannot lose it and a
// command can read it while another process has the profile open.
const proxyFile = "proxy"

// Proxy returns the URL of the profile's proxy, or "". Errors: Corrupt, Internal.
func (p *Profile) Proxy() (string, error) { return loadProxy(p.File(proxyFile)) }

// SetProxy stores the URL of the profile's proxy; "" removes it. Errors: Internal.
func (p *Profile) SetProxy(url string) error {
	if url == "" {
		return p.File(proxyFile).Remove()
	}
	return p.File(proxyFile).Replace([]byte(url))
}

// ProxyOf is Profile.Proxy for a profile that is not open or does not exist. Errors: also Locked and Damage.
func ProxyOf(dir, password string) (string, error) {
	if held, err := Holds(dir, proxyFile, proxyFile+".new"); err != nil || !held {
		return "", err
	}
	keys, err := KeysOf(dir, password)
	if err != nil {
		return "", err
	}
	return loadProxy(secrets.New(filepath.Join(dir, proxyFile), keys.Secrets))
}

func loadProxy(f *secrets.File) (string, error) {
	url, err := f.Load()
	if errors.Is(err, fault.NotFound) {
		return "", nil
	}
	if err != nil {
		return "", fault.New(fault.KindOf(err), "read the profile's proxy", "%v: set the proxy again", err)
	}
	return string(url), nil
}
