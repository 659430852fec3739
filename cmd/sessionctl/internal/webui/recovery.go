package webui

import (
	"cmp"
	"context"
	"os"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/service"
	views "github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
)

// restore takes the form with the recovery phrase. Without the field, it uses the words that were typed last.
func (s *Server) restore(k *call) error {
	var words string
	s.setStart(func(st *start) {
		if st.Step != "restore" && st.Step != "approve" {
			return
		}
		if k.args.Has("phrase") {
			st.Words = k.args.Get("phrase")
		}
		st.Step, words = "restore", st.Words
	})
	if k.args.Has("back") {
		s.goToStep("choose")
		return nil
	}
	o := client.RestoreOptions{NoWait: k.args.Has("alone"), OnPending: func(code string, _ ident.DeviceID) {
		s.setStart(func(st *start) { st.Step, st.Code = "approve", refs.SplitCode(code) })
	}}
	return s.makeAccount(func(ctx context.Context, cfg client.Config) error {
		if k.args.Has("phrase") {
			words = k.args.Get("phrase")
		} else {
			s.setStart(func(st *start) { st.Step = "busy" })
		}
		_, err := s.cfg.Service.RestoreAccount(ctx, cfg, words, o)
		return err
	})
}

// deleteAccount deletes the account and the profile, and returns to the first screen.
func (s *Server) deleteAccount(k *call) error {
	sess := s.cfg.Session
	if err := s.checkOwned(); err != nil {
		return err
	}
	if !strings.EqualFold(strings.TrimSpace(k.args.Get("confirm")), "delete") {
		return cli.Usage("type “delete” to confirm")
	}
	confirmed := s.cfg.Service.Interactive(service.Unattended{Yes: true})
	if _, err := confirmed.DeleteAccount(s.ctx, k.args.Get("phrase")); err != nil {
		return err
	}
	s.closeProfile(start{Step: "busy"})
	sess.Password = ""
	err := os.RemoveAll(sess.ProfileDir())
	k.toast("Your account was deleted")
	return cmp.Or(err, s.openOrAsk())
}

// Address returns the address of the cluster's web app, or "".
func (p *page) Address() string {
	address, _, _ := strings.Cut(p.c.WebLink(p.c.ClusterLink()), "#")
	return address
}

// historyBackup is the state of the account's backup, in words.
type historyBackup struct {
	client.Backup
	Age, Contents string
	Warnings      []string
}

// Backup returns the state of the history backup.
func (p *page) Backup() (historyBackup, error) {
	b, err := p.c.Backup().Get(p.ctx)
	return historyBackup{b, render.Ago(b.At, p.Now), views.BackupContents(b), views.BackupWarnings(b)}, err
}

// BackupWarning returns what the user must know before turning the backup on.
func (p *page) BackupWarning() string { return service.BackupWarning }

func (k *call) switchBackup() error {
	if k.args.Get("value") == "on" {
		return op((*svc).BackupOn)(k)
	}
	return op((*svc).BackupOff)(k)
}

func (k *call) backUpNow() error {
	done, err := perform(k, (*svc).BackupNow)
	if err == nil {
		k.toast(done.Summary)
	}
	return err
}

// Stranded counts the messages of the open conversation that went to a device which the contact has lost.
func (p *page) Stranded() (int, error) {
	contact := p.Current.Contact
	if contact == nil || len(contact.Events) == 0 || p.Current.Obstacle() != "" {
		return 0, nil
	}
	all, err := p.c.Contact(contact.ID).Stranded(p.ctx)
	return len(all), err
}

// Held returns the first request that waits for this account's approval, or nil.
func (c *chat) Held() *client.GroupPending {
	if !c.IsAdmin() {
		return nil
	}
	for _, request := range c.Group.Pending {
		if request.Held {
			return &request
		}
	}
	return nil
}
