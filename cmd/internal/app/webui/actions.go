package webui

import (
	"errors"
	"maps"
	"net/url"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

type svc = service.Service

// actions are all the operations that a page can ask for. None of them can name a file or run a program:
// their service has no Process but uploads.
var actions map[string]func(*call) error

func init() { // a variable's initializer could not refer to dispatch, which reads the table
	actions = map[string]func(*call) error{
		"send": (*call).send, "draft": (*call).saveDraft, "typing": op((*svc).Typing),
		"read": (*call).markRead, "composing": func(k *call) error { return k.svc.PrepareSend(k.ctx) },
		"react": op((*svc).React), "unreact": op((*svc).Unreact), "delete": forEachMessage(op((*svc).Delete)),
		"cancel": op((*svc).Cancel), "resend": op((*svc).Resend), "forward": (*call).forward,
		"message.pin": op((*svc).PinMessage), "message.unpin": op((*svc).UnpinMessage),
		"played": (*call).markPlayed, "unschedule": op((*svc).Unschedule),
		"poll.create": (*call).createPoll, "poll.vote": (*call).vote, "poll.close": op((*svc).ClosePoll),
		"location.send": (*call).sendLocation, "card.send": (*call).sendCards,

		"conv.pin": op((*svc).PinConversation), "conv.archive": op((*svc).Archive),
		"conv.mute":   op((*svc).Mute),
		"conv.expire": op((*svc).SetTimer), "conv.clear": op((*svc).Clear),
		// The page marks an open conversation as read.
		"conv.unread": all((*call).leave, op((*svc).MarkUnread)),
		"conv.delete": leaving(all(op((*svc).Clear), op((*svc).Hide))),

		"link.accept": (*call).acceptLink, "reply.private": (*call).replyPrivately,
		"write": (*call).write, "nick": op((*svc).SetNick), "safety": (*call).safety,
		"block": op((*svc).Block), "unblock": op((*svc).Unblock), "accept": op((*svc).AcceptRequest),
		"request.check": op((*svc).ShowRequest),
		"decline":       leaving(op((*svc).DeclineRequest)), "contact.remove": leaving(op((*svc).RemoveContact)),

		"group.create": (*call).createGroup, "group.join": op((*svc).JoinGroup),
		"group.decline": leaving(op((*svc).DeclineInvitation)), "group.info": (*call).setGroupInfo,
		"group.add": withMembers(op((*svc).AddMembers)), "group.remove": (*call).removeMember,
		"group.promote": op((*svc).Promote), "group.demote": op((*svc).Demote),
		"group.admin": (*call).chooseAdmin, "group.demote-inactive": (*call).demoteInactive,
		"group.dismiss": op((*svc).DismissGroupAdvice),
		"group.posting": (*call).setPosting,
		"group.approve": op((*svc).ApproveMember),
		"group.keep":    op((*svc).KeepMember), "group.send-anyway": op((*svc).SendToGroupAnyway),
		"group.unlink": op((*svc).RevokeLink), "group.leave": op((*svc).LeaveGroup),
		"group.disband": op((*svc).DisbandGroup), "group.clear-mailbox": (*call).clearMailbox,
		"group.take-over": op((*svc).TakeOverGroup), "group.contacts": (*call).addMembersAsContacts,

		"rename": op((*svc).RenameAccount), "avatar.remove": op((*svc).SetAvatar),
		"name.claim": op((*svc).ClaimName), "name.release": op((*svc).ReleaseName),
		"name.show": op((*svc).ShowName),
		"name.hide": op((*svc).HideName), "name.repin": all(op((*svc).LookUpName), (*call).write),
		"setting": (*call).set, "setup": (*call).advanceSetup, "dismiss": (*call).dismiss,
		"storage.free":   (*call).freeStorage,
		"start-at-login": (*call).setStartAtLogin, "proxy": (*call).setProxy,

		"invite": (*call).showInviteForm, "invite.create": (*call).invite, "invite.revoke": op((*svc).RevokeInvite),
		"steward.seen": func(k *call) error { return k.noteProblems(true) }, "steward.member": (*call).offerRemoval,
		"steward.remove":  all(order(client.StewardHandle.Revoke, msg("{name} was removed from the server")), (*call).removeFromGroupsToo),
		"steward.readmit": order(client.StewardHandle.Readmit, msg("{name} can use the server again")),
		"steward.allow":   order(setCanInvite(true), msg("{name} can invite others now")),
		"steward.forbid":  order(setCanInvite(false), msg("{name} can no longer invite others")),
		"standing":        (*call).showStanding, "cluster.paste": (*call).pasteClusterLink, "cluster.use": (*call).useClusterLink,
		"device.pair": (*call).pairDevice, "saved": func(*call) error { return nil },
		"device.add": withPassword((*call).addDevice), "device.rename": op((*svc).RenameDevice),
		"device.history": (*call).sendHistory, "device.revoke": op((*svc).RevokeDevice), "device.contest": (*call).contest,
		"device.reviewed": op((*svc).DismissLeftovers), "device.expel": withPassword((*call).expelDevice),
		"phrase.show": withPassword((*call).showPhrase), "phrase.check": (*call).checkPhrase,
		"backup.switch": (*call).switchBackup, "backup.now": (*call).backUpNow, "contact.resend": op((*svc).ResendToContact),
		"backup.continue": (*call).continueBackup,
		"backup":          withPassword((*call).prepareExport),
		"password":        (*call).setPassword, "phrase.forget": (*call).forgetPhrase,
		"keyring": (*call).useKeyring,
	}
	if inBrowser {
		maps.Copy(actions, pushActions)
	}
	maps.Copy(actions, callActions)
}

// orderedActions run one at a time, in the order of the page's requests. "saved" only waits for the others.
var orderedActions = map[string]bool{"send": true, "draft": true, "poll.vote": true, "saved": true}

// quietActions need no rendering other than what their events cause.
var quietActions = map[string]bool{"typing": true, "composing": true, "read": true, "played": true, "saved": true,
	"legend": true, "legend.card": true, "push.state": true, "push.check": true, "unsent.key": true}

func all(steps ...func(*call) error) func(*call) error {
	return func(k *call) error {
		for _, step := range steps {
			if err := step(k); err != nil {
				return err
			}
		}
		return nil
	}
}

// leaving closes the action's conversation afterwards, if it is open.
func leaving(action func(*call) error) func(*call) error { return all(action, (*call).leave) }

// leave closes the action's conversation if it is open, and returns when no later rendering can show it.
func (k *call) leave() error {
	left := make(chan struct{})
	k.then(func(v *view) {
		if v.Conversation == k.args.Get("peer")+k.args.Get("group") {
			v.Conversation = ""
		}
		close(left)
	})
	select {
	case <-left:
	case <-k.tab.ctx.Done():
	}
	return nil
}

func withPassword(action func(*call) error) func(*call) error {
	return all(func(k *call) error { return k.c.CheckPassword(k.typedPassword()) }, action)
}

// withMembers adds the people that were typed to those that were ticked.
func withMembers(action func(*call) error) func(*call) error {
	return all(func(k *call) error {
		typed, err := k.typedMembers(k.args.Get("others"))
		k.args["member"] = append(k.args["member"], typed...)
		return err
	}, action)
}

// markRead marks a conversation as read, wholly or up to a message.
func (k *call) markRead() error {
	if k.args.Get("message") == "" {
		return op((*svc).MarkRead)(k)
	}
	m, err := k.message(k.args.Get("message"))
	if err != nil {
		return err
	}
	peer, err := ident.ParsePeer(m.Conversation)
	if err == nil {
		_, err = k.c.Conversation(peer).MarkReadUpTo(k.ctx, m.Ref())
	}
	return err
}

func (k *call) message(ref string) (client.Message, error) {
	if ref == "" {
		return client.Message{}, fault.NotFound
	}
	return refs.Finder{Client: k.c}.Message(k.ctx, ref)
}

// send sends, schedules or edits a text.
func (k *call) send() (err error) {
	if k.args.Get("edit") != "" {
		err = k.edit()
	} else {
		_, err = k.svc.Send(k.ctx, k.sendRequest())
		err = unlessSent(err)
	}
	if err == nil {
		k.sent()
	}
	return err
}

func (k *call) edit() error {
	r := sessionapi.EditRequest{Message: k.args.Get("edit"), Text: k.args.Get("text")}
	for _, text := range k.args["mention"] {
		id, err := ident.ParseAccountID(text)
		if err != nil {
			return err
		}
		r.Chosen = append(r.Chosen, id)
	}
	_, err := k.svc.Edit(k.ctx, r)
	return err
}

func (k *call) sendRequest() (r sessionapi.SendRequest) {
	r.To, r.Reply, r.At = []string{k.args.Get("peer")}, k.args.Get("reply"), k.args.Get("at")
	if k.isGone(r.Reply) {
		r.Reply = ""
	}
	r.Text, r.ID = k.args.Get("text"), k.args.Get("id")
	r.Mention, r.Typed = k.args["mention"], true
	return r
}

// unlessSent returns err, or nil if it says that the message was sent and has changed since. The page draws an ID for each message,
// and repeats it only if it has missed the response.
func unlessSent(err error) error {
	if errors.Is(err, client.ErrChangedSince) {
		return nil
	}
	return err
}

// sent ends the composer's reply or edit, and moves to the new message.
func (k *call) sent() {
	k.then(func(v *view) {
		if v.Conversation != k.args.Get("peer") {
			delete(v.parked, k.args.Get("peer"))
			return
		}
		if v.Reply == k.args.Get("reply") && v.Edit == k.args.Get("edit") {
			v.Reply, v.Edit = "", ""
		}
		if k.args.Get("edit") == "" {
			v.anchor, v.firstNew = 0, 0
			k.tab.command("reveal", map[string]any{"seq": 0})
		}
	})
}

func (k *call) saveDraft() error {
	return k.svc.SetDraft(k.ctx, k.args.Get("peer"), k.args.Get("text"))
}

func (k *call) forward() error {
	if len(k.args["peer"]) == 0 {
		return problem("Choose at least one conversation")
	}
	err := forEachMessage(func(k *call) error {
		_, err := k.svc.Forward(k.ctx, sessionapi.ForwardRequest{Message: k.args.Get("message"), To: k.args["peer"],
			File: int(k.number("file"))})
		return err
	})(k)
	if err == nil {
		k.toast(k.T("Forwarded"))
	}
	return err
}

func (k *call) markPlayed() error {
	m, err := k.message(k.args.Get("message"))
	if err == nil && !m.Mine && !m.Played {
		_, err = k.c.Message(m.Ref()).MarkPlayed(k.ctx)
	}
	return err
}

// write opens the conversation with whomever the user typed: a contact, a username or an ID. For a link it asks first.
func (k *call) write() error {
	typed, err := pasted.Link(k.args.Get("name"))
	if err != nil {
		return err
	}
	if admission.IsLink(typed) {
		return k.offerClusterLink(k.c, typed)
	}
	if client.IsClusterLink(typed) {
		return problem("This link is for people without an account, and you have one")
	}
	if opensChat(typed) {
		k.showDialog("link", url.Values{"link": {typed}})
		return nil
	}
	if refs.IsGroupLink(typed) {
		return errBrokenLink
	}
	if isBareName(typed) {
		return k.writeToName(typed)
	}
	return k.writeTo(typed)
}

// writeTo opens the conversation with a username, an ID or a contact link, and adds a stranger to the contacts.
func (k *call) writeTo(typed string) error {
	peer, err := k.svc.FindPeer(k.ctx, typed)
	if moved, ok := errors.AsType[*client.UsernameChangedError](err); ok {
		k.showDialog("moved", url.Values{"name": {moved.Name}, "was": {moved.Pinned.String()},
			"now": {moved.Holder.String()}})
		return nil
	}
	if id, ok := peer.(ident.AccountID); ok && id != k.me {
		if p, _ := k.c.Contact(id).Get(k.ctx); !p.Approved && !p.Blocked {
			_, err = k.svc.AddContact(k.ctx, sessionapi.ContactAddRequest{ID: id.String()})
		}
	}
	if err == nil {
		k.show(peer.String())
		k.then(func(v *view) { v.Panel = "" }) // on a phone it would cover the chat
	}
	return err
}

// safety shows a contact's safety number, after setting or clearing the verified mark if the page asks for
// it.
func (k *call) safety() error {
	s, err := perform(k, (*svc).VerifyContact)
	if err != nil || k.args.Has("close") {
		return err
	}
	shown := url.Values{"number": {s.Number}, "code": {strings.ReplaceAll(s.Number, " ", "")},
		"mine": {s.Mine}}
	if s.Contested {
		shown.Set("number", s.Theirs)
		shown.Del("code")
	}
	k.showDialog("safety", shown)
	return nil
}

var errNoName = problem("Enter a name")

func (k *call) createGroup() error {
	if strings.TrimSpace(k.args.Get("name")) == "" {
		return errNoName
	}
	return withMembers(func(k *call) error {
		g, err := perform(k, (*svc).CreateGroup)
		if err == nil {
			k.show(g.Value.ID.String())
		}
		return err
	})(k)
}

func (k *call) setGroupInfo() error {
	if strings.TrimSpace(k.args.Get("name")) == "" {
		return errNoName
	}
	g, err := perform(k, (*svc).ShowGroup)
	if err == nil && g.Name != k.args.Get("name") {
		err = op((*svc).RenameGroup)(k)
	}
	if err == nil && g.Description != k.args.Get("text") {
		err = op((*svc).DescribeGroup)(k)
	}
	return err
}
