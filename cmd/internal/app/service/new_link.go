package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// ExportCluster returns the cluster file, from which a new host can continue the cluster. It needs no connection.
func (s *Service) ExportCluster(ctx context.Context, _ sessionapi.NoParams) (sessionapi.NetExport, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return sessionapi.NetExport{}, err
	}
	file, err := c.ClusterFile().Encode()
	return sessionapi.NetExport{File: asciiJSON(string(file))}, err
}

// asciiJSON escapes what is not ASCII. PowerShell recodes redirected output, and the cluster's ID covers its name.
func asciiJSON(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit < utf8.RuneSelf {
			b.WriteByte(byte(unit))
		} else {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// AcceptNewLink follows the cluster to a new link, after asking if that changes its admin key, and redeems an invitation.
func (s *Service) AcceptNewLink(ctx context.Context, r sessionapi.NewLinkRequest) (out Change[client.Account], err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	news, err := c.LinkNews(ctx, r.Link)
	if err != nil {
		return out, s.sess.WrapError("accept link", err)
	}
	if news.NewAdmin {
		if err := s.ui.Permit(newHostQuestion(news, s.presentCluster(ctx, c))); err != nil {
			return out, err
		}
	}
	if err := s.FollowNewLink(ctx, c, r.Link); err != nil {
		return out, err
	}
	return changed(c.Account(), "this device follows the new link of cluster %s", c.Account().ClusterName)
}

// FollowNewLink is AcceptNewLink for a user who has agreed.
func (s *Service) FollowNewLink(ctx context.Context, c *client.Client, link string) error {
	limited, cancel := s.deadline(ctx)
	defer cancel()
	if err := c.AcceptNewLink(limited, link); err != nil {
		return s.sess.WrapError("accept link", err)
	}
	if err := s.arrive(limited, c, link); err != nil {
		return s.sess.WrapError("connect under the new link", err)
	}
	s.later(func(ctx context.Context) error { // stores the account on a cluster that began empty
		err := s.sess.SyncWithGroups(ctx, c)
		s.sess.Linger(ctx, c)
		return err
	})
	return nil
}

// arrive redeems a link if it is an invitation, and waits for the connection. A spent invitation is enough for an account
// that the cluster admits already.
func (s *Service) arrive(ctx context.Context, c *client.Client, link string) error {
	const poll = 50 * time.Millisecond
	defer s.ui.Waiting("connecting")()
	var refusal error
	redeemed := false
	if admission.IsLink(link) {
		refusal = s.redeem(ctx, c, link)
		redeemed = refusal == nil
	}
	for {
		err := c.WaitOnline(ctx)
		if err == nil && refusal != nil {
			s.ui.Warn("the cluster admits this account, but the invitation was not used: %v", refusal)
		}
		if err == nil {
			return nil
		}
		// Until its next attempt, the client reports the failure that the link has ended.
		outdated := errors.Is(err, fault.Unavailable)
		if errors.Is(err, client.ErrNotAdmitted) {
			outdated = redeemed
		}
		if !outdated || c.Account().KeysLost || retry.Sleep(ctx, poll) != nil {
			return cmp.Or(refusal, err)
		}
	}
}

// presentCluster returns a sentence on whether the current cluster is reachable. If it is, presentCluster first syncs with it, so
// that the device moves with the account's newest keys.
func (s *Service) presentCluster(ctx context.Context, c *client.Client) string {
	const answerTime, fetchTime = 5 * time.Second, 15 * time.Second
	asking, cancel := s.sess.Within(ctx, answerTime)
	defer cancel()
	defer s.ui.Waiting("asking the present cluster")()
	switch last := c.LastOnline(); {
	case c.ProbeNodes(asking) == nil:
		fetching, cancel := s.sess.Within(ctx, fetchTime)
		defer cancel()
		_ = c.SyncToHeads(fetching) // a cluster that is being left may be failing
		return "Your present cluster STILL ANSWERS. You would lose touch with those who stay there."
	case last.IsZero():
		return "Your present cluster does not answer."
	default:
		return "Your present cluster does not answer (last reached: " + render.Day(last, time.Now()) + ")."
	}
}

func newHostQuestion(news client.LinkNews, present string) string {
	sentences := []string{"Whoever made this link will run your cluster from now on."}
	if len(news.Addresses) > 0 {
		sentences = append(sentences, fmt.Sprintf("It leads to %q.", strings.Join(news.Addresses, ", ")))
	}
	sentences = append(sentences,
		"They will see your IP address and when you are online, can work out whom you write to, and can block your traffic.",
		"Messages stay encrypted, but they could read the chats of anyone who uses a web app that they serve.",
		present, "Groups that move there cannot move back.")
	if news.Contact {
		sentences = append(sentences, "The inviter becomes your contact.")
	}
	if news.Groups > 0 {
		sentences = append(sentences, "You join "+render.Count(news.Groups, "group")+".")
	}
	sentences = append(sentences, "Anybody can make such a link, so check with its sender in person or by phone.",
		"Did it come from an operator whom you trust?")
	return strings.Join(sentences, "\n")
}
