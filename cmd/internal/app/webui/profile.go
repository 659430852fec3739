package webui

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/pasted"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// start is the screen that all tabs show while no profile is open.
type start struct {
	Step      string // the template's name after "start-"
	Cluster   string // name of the chosen cluster
	Proxy     string // chosen on the first screen, with its password masked
	Code      string // what the user must enter on another device
	Offer     string // a device link that waits for the user's consent
	Back      string // the step to which declining the Offer leads
	Words     string // the recovery phrase as it was typed, so that going back loses nothing
	InKeyring bool   // the system keyring has not given the password of the locked profile
	Refusal   error  // why, by one node's word, the cluster would not admit a new account

	config client.Config
	cancel context.CancelFunc // ends a wait for another device
}

func (s *Server) setStart(change func(*start)) {
	s.mu.Lock()
	change(&s.start)
	s.mu.Unlock()
	s.redraw()
}

// openAtStart opens the profile, or selects the first screen.
func (s *Server) openAtStart() error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	return s.openOrAsk()
}

// openOrAsk is openAtStart for a caller that holds s.lifecycle.
func (s *Server) openOrAsk() error {
	sess := s.cfg.Session
	_, err := sess.Open(s.ctx)
	if locked, ok := errors.AsType[*client.Locked](err); ok {
		s.setStart(func(st *start) { *st = start{Step: "locked", InKeyring: locked.Entry != ""} })
		return nil
	}
	if errors.Is(err, fault.NotFound) {
		first := start{Step: "cluster"}
		if cfg, err := sess.Config(s.ctx); err == nil {
			first = start{Step: firstStep(cfg), Cluster: cfg.Cluster.Name, config: cfg}
		}
		s.setStart(func(st *start) { *st = first })
		return nil
	}
	if err == nil {
		s.runProfile()
	}
	return err
}

// runProfile connects the Session's open client and shows it. The caller holds s.lifecycle.
func (s *Server) runProfile() {
	sess := s.cfg.Session
	sess.LongRunning, sess.OnEvent = true, nil
	a := newAccount(s, sess.Client) // subscribes before the client runs, so that no notice is missed
	a.rememberPassword(sess.Password)
	sess.Start(s.ctx, sess.Client)
	a.stopHost = s.cfg.Host()
	a.run()
	s.mu.Lock()
	s.account, s.start = a, start{}
	s.mu.Unlock()
	s.redraw()
}

// closeProfile shows next, waits until nothing uses the profile, and closes it. The caller holds s.lifecycle.
func (s *Server) closeProfile(next start) {
	s.mu.Lock()
	a := s.account
	s.account, s.start = nil, next
	s.mu.Unlock()
	if a == nil {
		return
	}
	s.redraw()
	a.cancel()
	a.users.Wait()
	a.stopHost()
	if next.Step != "" { // otherwise the command closes it, after reporting why it ended
		s.cfg.Session.Close()
	}
}

// profileActions open or close the profile. They hold no reference to the account, and one runs at a time.
var profileActions = map[string]func(*Server, *call) error{
	"start.cluster":  (*Server).chooseCluster,
	"start.proxy":    (*Server).chooseProxy,
	"start.create":   (*Server).create,
	"start.restore":  (*Server).restore,
	"start.link":     (*Server).link,
	"start.pair":     (*Server).acceptOffer,
	"start.anew":     (*Server).startAnew,
	"account.delete": (*Server).deleteAccount,
	"relink":         (*Server).relink,
	"quit":           (*Server).quit,
	"unlock":         (*Server).unlock,
	"lock":           (*Server).lock,
	"resume":         (*Server).resume,
}

func (s *Server) runProfileAction(k *call, action func(*Server, *call) error) error {
	s.cancelWait()
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	return action(s, k)
}

func (s *Server) cancelWait() {
	s.setStart(func(st *start) {
		if st.cancel != nil {
			st.cancel()
		}
	})
}

// goToStep moves between the screens for a profile without an account.
func (s *Server) goToStep(step string) {
	s.cancelWait()
	s.setStart(func(st *start) {
		if st.config.Cluster != nil && (step == "cluster" || step == "choose" || step == "restore") {
			st.Step = step
		}
		if step == "anyway" {
			st.Refusal = nil
		}
		if st.Step == "offer" && step == st.Back {
			st.Step = step
		}
		if st.Step == "cluster" && step == "import" || st.Step == "import" && step == "cluster" {
			st.Step = step
		}
		if st.Step == "locked" && step == "forgot" || st.Step == "forgot" && step == "locked" {
			st.Step = step
		}
	})
}

var errOpen = problem("This profile already has an account")

// chooseProxy sets the proxy of the profile that is about to be created. It does nothing for an empty field.
func (s *Server) chooseProxy(k *call) error {
	var step string
	s.setStart(func(st *start) { step = st.Step })
	if step == "" || step == "locked" || step == "forgot" {
		return errOpen
	}
	url := strings.TrimSpace(k.args.Get("proxy"))
	if url == "" {
		return nil
	}
	chosen, err := proxy.Parse(url)
	if err != nil {
		return err
	}
	s.cfg.Session.Proxy = url
	s.setStart(func(st *start) { st.config.Proxy, st.Proxy = url, chosen.String() })
	return nil
}

// chooseCluster leads to the screen that says what a link does. It stores nothing.
func (s *Server) chooseCluster(k *call) error {
	if err := s.chooseProxy(k); err != nil {
		return err
	}
	link, err := pasted.Link(k.args.Get("link"))
	if err != nil {
		return err
	}
	if opensChat(link) {
		return problem("This link works only for people who have an account; ask its sender for an invitation")
	}
	if !client.IsClusterLink(link) {
		return problem("Paste the whole link; it begins with starling:invite/ or starling:cluster/")
	}
	if client.IsDeviceLink(link) {
		return s.showOffer(link)
	}
	cfg, err := s.cfg.Session.ConfigFor(k.ctx, link)
	if err != nil {
		return err
	}
	refusal := cfg.CheckAdmission(k.ctx)
	if !errors.Is(refusal, client.ErrNotAdmitted) {
		refusal = nil // the attempt will tell
	}
	s.setStart(func(st *start) {
		*st = start{Step: firstStep(cfg), Cluster: cfg.Cluster.Name, Proxy: st.Proxy, Refusal: refusal, config: cfg}
	})
	return nil
}

// firstStep returns the screen that follows the choice of a cluster. A tap on the link of one that has moved opens a new
// copy of the app, in which its users must not create second accounts.
func firstStep(cfg client.Config) string {
	if cfg.Cluster.Successor != nil {
		return "moved"
	}
	return "choose"
}

// makeAccount runs a function that gives the profile an account. It continues if the tab is closed.
func (s *Server) makeAccount(setUp func(context.Context, client.Config) error) error {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	var before start
	s.setStart(func(st *start) { before, st.cancel = *st, cancel })
	if before.config.Cluster == nil {
		return errOpen
	}
	err := setUp(ctx, before.config)
	if err != nil && ctx.Err() != nil {
		return nil // the user went back
	}
	if err != nil {
		s.setStart(func(st *start) { *st = before })
		return err
	}
	if before.config.Proxy != proxy.Off {
		s.cfg.Session.Proxy = "" // the profile keeps it, and its setting may change
	}
	s.runProfile()
	return nil
}

func (s *Server) create(k *call) error {
	return s.makeProfile(keyringNew, func(ctx context.Context, cfg client.Config) error {
		// The profile keeps the phrase until the user has saved it, so a closed tab cannot lose it.
		_, err := s.cfg.Service.CreateAccount(ctx, cfg, client.CreateOptions{Name: k.args.Get("name"), KeepPhrase: true,
			TellPseudonym: k.args.Has("tell"),
			Preferences:   map[string]string{prefSetup: "phrase", prefUnsaved: "yes"}})
		return err
	})
}

func (s *Server) link(*call) error { return s.makeAccount(s.join) }

func (s *Server) join(ctx context.Context, cfg client.Config) error {
	return s.cfg.Service.JoinAccount(ctx, cfg, client.JoinOptions{OnInvite: func(invite string, _ ident.DeviceID) {
		s.setStart(func(st *start) {
			st.Step, st.Code = "link", invite
			if cfg.DeviceLink != "" {
				st.Step, st.Code = "pair", client.InvitationCode(invite)
			}
		})
	}})
}

// relink makes a removed device, or a copy of one, a device of the account again. It keeps its messages. With a
// recovery phrase it needs no other device, and also repairs an account whose keys the cluster has lost.
func (s *Server) relink(k *call) error {
	if err := s.checkOwned(); err != nil {
		return err
	}
	sess, password, words := s.cfg.Session, s.account.password(k.args.Get("password")), k.args.Get("phrase")
	if err := sess.Client.CheckPassword(password); err != nil {
		return err
	}
	setUp := s.join
	if strings.TrimSpace(words) != "" {
		if err := sess.Client.CheckPhrase(words); err != nil {
			return err
		}
		setUp = func(ctx context.Context, cfg client.Config) error {
			_, err := s.cfg.Service.RestoreAccount(ctx, cfg, words, client.RestoreOptions{NoWait: true})
			return err
		}
	}
	cluster := sess.Client.ClusterFile()
	s.closeProfile(start{Step: "busy", Cluster: cluster.Name, config: sess.ConfigIn(cluster)})
	sess.Password = password
	defer func() { sess.Password = "" }()
	err := s.makeAccount(setUp)
	if sess.Client == nil {
		return cmp.Or(err, s.openOrAsk())
	}
	return err
}

// startAnew gives up a profile whose password is forgotten. Its files move to another name, in case the password
// turns up.
func (s *Server) startAnew(*call) error {
	sess := s.cfg.Session
	if sess.Client != nil || client.InUse(sess.ProfileDir()) {
		return errOpen
	}
	aside := fmt.Sprintf("%.40s-locked-%s", sess.Profile, time.Now().Format("20060102-150405"))
	if err := os.Rename(sess.ProfileDir(), filepath.Join(sess.ProfilesDir(), aside)); err != nil {
		return err
	}
	return s.openOrAsk()
}

func (s *Server) unlock(k *call) error {
	if s.cfg.Session.Client != nil {
		return nil
	}
	words := k.args.Get("phrase")
	if err := s.reopen(cmp.Or(words, k.args.Get("password"))); err != nil {
		return explainLocked(err, k.args.Has("phrase"))
	}
	if words != "" && s.cfg.Keyring != nil {
		go s.account.replaceLostEntry(words)
	}
	return nil
}

// explainLocked replaces the error about a password that the user has never had.
func explainLocked(err error, inKeyring bool) error {
	locked, ok := errors.AsType[*client.Locked](err)
	switch {
	case !ok || !inKeyring:
		return err
	case locked.Wrong:
		return problem("That is not the recovery phrase of this account")
	}
	return problem("The system keyring does not give the password")
}

func (s *Server) reopen(password string) error {
	sess := s.cfg.Session
	sess.Password = password
	defer func() { sess.Password = "" }()
	_, err := sess.Open(s.ctx)
	if err == nil {
		s.runProfile()
	} else if locked, ok := errors.AsType[*client.Locked](err); ok {
		return locked
	}
	return err
}

// checkOwned returns an error unless this process can close the profile.
func (s *Server) checkOwned() error {
	if sess := s.cfg.Session; sess.Forwarded || sess.Client == nil {
		return problem("Another program has this profile open; stop it first")
	}
	return nil
}

// lock closes the profile, and replaces the page key in the tabs that are connected.
func (s *Server) lock(*call) error {
	if err := s.checkOwned(); err != nil {
		return err
	}
	if !s.account.hasPassword() {
		return problem("Set a password first")
	}
	s.closeProfile(start{Step: "locked"})
	s.cfg.Session.Password = ""
	s.mu.Lock()
	s.pageKey = rand.Text()
	key := s.pageKey
	s.mu.Unlock()
	s.each(func(t *tab) { t.post(func() { t.command("rekey", key) }) })
	return nil
}
