package webui

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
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
	return s.makeProfile(keyringDue, func(ctx context.Context, cfg client.Config) error {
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
	typed, word := strings.TrimSpace(k.args.Get("confirm")), k.T("delete#the word that confirms deleting the account")
	if !strings.EqualFold(typed, word) && !strings.EqualFold(typed, "delete") {
		return problem("Type “{word}” to confirm", "word", word)
	}
	confirmed := s.cfg.Service.Interactive(service.Unattended{Yes: true})
	if _, err := confirmed.DeleteAccount(s.ctx, k.args.Get("phrase")); err != nil {
		return err
	}
	s.closeProfile(start{Step: "busy"})
	sess.Password = ""
	err := os.RemoveAll(sess.ProfileDir())
	k.toast(k.T("Your account was deleted"))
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
	Contents string
	Warnings []string
}

// Backup returns the state of the history backup.
func (p *page) Backup() (historyBackup, error) {
	b, err := p.c.Backup().Get(p.ctx)
	return historyBackup{b, p.backupContents(b), p.backupWarnings(b)}, err
}

func (k *call) backupContents(b client.Backup) string {
	return k.T("{messages} and {files} ({size})", "messages", k.T("{count} messages", "count", b.Messages),
		"files", k.T("{count} files", "count", b.Files), "size", k.wording().size(b.Bytes))
}

func (k *call) backupWarnings(b client.Backup) (lines []string) {
	add := func(applies bool, text string) {
		if applies {
			lines = append(lines, text)
		}
	}
	add(b.Stale, k.T("The backup is more than two days old: newer messages would be lost with your devices"))
	add(b.Erasing, k.T("The backup is not completely erased yet"))
	add(b.MessagesLeft > 0, k.T("Old messages that are left out for lack of space: {count}", "count", b.MessagesLeft))
	add(b.FilesLeft > 0, k.T("Files that are left out for lack of space: {count}. The host can allow more",
		"count", b.FilesLeft))
	add(b.FilesAbsent > 0, k.T("Files that are left out because they are not downloaded: {count}", "count", b.FilesAbsent))
	add(b.Cause != "", k.T("The last attempt failed. {cause}", "cause", k.wording().explainText(b.Cause)))
	return lines
}

// backupOfferAfter is the age of the oldest message at which the backup is offered again.
const backupOfferAfter = 7 * 24 * time.Hour

// OffersBackup reports whether to offer the backup a second time, since people skip the first screens.
func (p *page) OffersBackup() (bool, error) {
	if p.Pref(prefBackup) != "" {
		return false, nil
	}
	if alone, err := p.HasOneDevice(); err != nil || !alone {
		return false, err
	}
	if b, err := p.c.Backup().Get(p.ctx); err != nil || b.On {
		return false, err
	}
	oldest, err := p.c.Messages(p.ctx, client.Filter{Limit: 1})
	return len(oldest) > 0 && p.Now.Sub(oldest[0].SentAt) >= backupOfferAfter, err
}

func (k *call) switchBackup() error {
	if k.setupStep() == "" {
		if err := k.c.SetPreference(k.ctx, prefBackup, "yes"); err != nil {
			return err
		}
	}
	if k.args.Get("value") == "on" {
		return op((*svc).BackupOn)(k)
	}
	return op((*svc).BackupOff)(k)
}

func (k *call) continueBackup() error {
	_, err := k.svc.ContinueBackup(k.ctx, k.args.Get("phrase"))
	return err
}

func (k *call) backUpNow() error {
	done, err := perform(k, (*svc).BackupNow)
	if err == nil {
		k.toast(k.T("Backed up {contents}", "contents", k.backupContents(done.Value)))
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
