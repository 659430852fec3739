package account

import "github.com/starling-swarm/starling/internal/ident"

// ReplacesDevices reports whether c is a recovery that no device of the account took part in, and that therefore
// excludes them all. The previous generation also signs a recovery that keeps devices, such as that of State.Expel.
func (c *Cert) ReplacesDevices() bool {
	return c.Kind == CertRecover && c.sigPrev == nil && !c.isMark()
}

// LastReplacement returns the last valid certificate of a log that replaces the account's devices, if there is one.
func LastReplacement(id ident.AccountID, log []LoggedCert) (last LoggedCert, ok bool) {
	for _, l := range log {
		if l.Cert.Account == id && l.Cert.ReplacesDevices() && l.Cert.rootOK() && (!ok || l.Cert.G > last.Cert.G) {
			last, ok = l, true
		}
	}
	return last, ok
}
