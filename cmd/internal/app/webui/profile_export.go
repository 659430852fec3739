package webui

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"filippo.io/age"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
)

// ExportKeys derives the keys of the files of "profile export" from a passphrase.
type ExportKeys interface {
	Recipient(passphrase string) (age.Recipient, error)
	Identities(passphrase string) ([]age.Identity, error)
}

// A pendingExport waits for its download, which can happen once.
type pendingExport struct{ id, password, passphrase string }

// prepareExport takes the secrets, which must not be in a URL, and starts the download.
func (k *call) prepareExport() error {
	b := &pendingExport{rand.Text(), k.typedPassword(), k.args.Get("passphrase")}
	if b.passphrase == "" || b.passphrase != k.args.Get("again") {
		return problem("Enter the same passphrase twice")
	}
	k.mu.Lock()
	k.export = b
	k.mu.Unlock()
	k.showDialog("backup-ready", url.Values{"id": {b.id}})
	return nil
}

func serveProfileExport(k *call, w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	b := k.export
	k.export = nil
	k.mu.Unlock()
	if b == nil || b.id != r.PathValue("id") {
		http.NotFound(w, r)
		return
	}
	offerDownload(w, time.Now().Format("Starling 2006-01-02.age"))
	if err := k.exportProfile(w, b); err != nil {
		k.toast(k.T("The profile was not exported. {cause}", "cause", k.tab.describe(err)))
		panic(http.ErrAbortHandler) // so that the browser keeps no partial file
	}
}

func (k *call) exportProfile(w io.Writer, b *pendingExport) error {
	to, err := k.srv.cfg.Exports.Recipient(b.passphrase)
	if err != nil {
		return err
	}
	sealed, err := age.Encrypt(w, to)
	if err != nil {
		return err
	}
	if err := k.c.Export(b.password, sealed); err != nil {
		return err
	}
	return sealed.Close()
}

// maxPassphrase bounds the first part of an import, in bytes.
const maxPassphrase = 4096

// serveImport gives a profile without an account the contents of an exported one. The request's parts are the
// passphrase and the file. The response is an error's text, or empty.
func (s *Server) serveImport(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	t := s.tabs[r.PathValue("tab")]
	s.mu.Unlock()
	if t == nil {
		http.NotFound(w, r)
		return
	}
	err := s.runProfileAction(nil, func(*Server, *call) error { return s.importProfile(r) })
	_, _ = io.Copy(io.Discard, r.Body) // a browser reads no response before it has sent everything
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, t.describe(err))
}

var errNoExport = problem("The file is damaged, or is not an exported profile")

func (s *Server) importProfile(r *http.Request) error {
	parts, err := r.MultipartReader()
	if err != nil {
		return err
	}
	first, err := parts.NextPart()
	if err != nil {
		return err
	}
	passphrase, readErr := io.ReadAll(io.LimitReader(first, maxPassphrase))
	file, err := parts.NextPart()
	if err := cmp.Or(readErr, err); err != nil {
		return err
	}
	ids, err := s.cfg.Exports.Identities(string(passphrase))
	if err != nil {
		return err
	}
	opened, err := age.Decrypt(file, ids...)
	switch {
	case errors.As(err, new(*age.NoIdentityMatchError)):
		return problem("The passphrase is wrong")
	case errors.Is(err, fault.Limited):
		return problem("This device has too little free memory for the passphrase")
	case err != nil:
		return errNoExport
	}
	err = client.ImportWith(s.cfg.Session.ProfileDir(), opened, client.ImportOptions{ForKeyring: string(passphrase)})
	if errors.Is(err, fault.Corrupt) {
		return errNoExport
	} else if err != nil {
		return err
	}
	return s.openOrAsk()
}

// resume makes this copy of the profile the device, and opens it again so that all pages load it anew.
func (s *Server) resume(k *call) error {
	if err := s.checkOwned(); err != nil {
		return err
	}
	c, password := s.cfg.Session.Client, s.account.password(k.args.Get("password"))
	if err := c.CheckPassword(password); err != nil {
		return err
	}
	if err := c.Resume(); err != nil {
		return err
	}
	s.closeProfile(start{Step: "busy"})
	return s.reopen(password)
}
