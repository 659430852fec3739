package service

import (
	"context"
	"fmt"
	"runtime"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/input"
)

// downloadSetting is the preference that the client stores for its download queue.
const downloadSetting = "download-size"

// MessengerDownloadSize returns the size in bytes up to which the messengers download files unless the user has set
// another. It is lower in the web app, which is mostly used on phones.
func MessengerDownloadSize() int64 {
	if runtime.GOOS == "js" {
		return 25e6
	}
	return client.DefaultDownloadSize
}

// downloadSizeText returns the setting's value in a form that it accepts, without rounding.
func downloadSizeText(ctx context.Context, c *client.Client) (string, error) {
	bytes, set, err := c.DownloadSize(ctx)
	if !set {
		bytes = MessengerDownloadSize()
	}
	if bytes == 0 {
		return "off", err
	}
	for _, unit := range []struct {
		name  string
		bytes int64
	}{{"GB", 1e9}, {"GiB", 1 << 30}, {"MB", 1e6}, {"MiB", 1 << 20}, {"kB", 1e3}, {"KiB", 1 << 10}} {
		if bytes%unit.bytes == 0 {
			return fmt.Sprint(bytes/unit.bytes, unit.name), err
		}
	}
	return fmt.Sprint(bytes, "B"), err
}

// parseDownloadSize returns the argument for client.SetDownloadSize.
func parseDownloadSize(typed string) (int64, error) {
	switch strings.ToLower(strings.TrimSpace(typed)) {
	case "off":
		return 0, nil
	case "default", "":
		return -1, nil
	}
	bytes, err := input.Size(typed)
	if err != nil {
		return 0, cli.Usage("settings set %s %s: %v, or off or default", downloadSetting, render.Quote(typed), err)
	}
	return bytes, nil
}

// ShowStorage returns the space that the profile takes on this device. It does not connect.
func (s *Service) ShowStorage(ctx context.Context, _ sessionapi.NoParams) (out sessionapi.Storage, err error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return out, err
	}
	storage, err := c.Storage(ctx)
	return sessionapi.StorageOf(storage, func(id string) string { return conversationName(ctx, c, id) }), err
}

// conversationName returns what the user calls a conversation.
func conversationName(ctx context.Context, c *client.Client, id string) string {
	switch peer, _ := ident.ParsePeer(id); peer := peer.(type) {
	case ident.GroupID:
		g, _ := c.Group(peer).Get(ctx) // a group that is unknown has no name
		return g.Name
	case ident.AccountID:
		if peer == c.Account().ID {
			return me
		}
		return refs.Called(ctx, c, peer)
	}
	return ""
}

// FreeStorage removes files of a conversation from this device. It does not connect.
func (s *Service) FreeStorage(ctx context.Context,
	r sessionapi.StorageFreeRequest) (out Change[sessionapi.StorageFreed], err error) {
	which := client.Freeing{Expired: true, DryRun: true}
	if r.Before != "" {
		if which.Before, err = s.parseTime(s.param("before"), r.Before, input.Past); err != nil {
			return out, err
		}
	}
	c, err := s.sess.Open(ctx)
	if err != nil {
		return out, err
	}
	peer, err := s.find(c).AnyPeer(ctx, r.Peer)
	if err != nil {
		return out, err
	}
	all, err := c.Conversation(peer).FreeFiles(ctx, which)
	if err != nil {
		return out, wrap("storage free", err)
	}
	which.Expired, which.DryRun = r.Expired, r.DryRun
	freed, err := c.Conversation(peer).FreeFiles(ctx, which)
	if err != nil {
		return out, wrap("storage free", err)
	}
	result := sessionapi.StorageFreed{Conversation: peer.String(), FileSpace: sessionapi.FileSpaceOf(freed),
		Kept: all.Expired - freed.Expired, DryRun: r.DryRun}
	summary := "removed"
	if r.DryRun {
		summary = "would remove"
	}
	summary += fmt.Sprintf(" %s from this device (%s)", render.Count(freed.Files, "file"), render.Size(freed.Bytes))
	if freed.Expired > 0 {
		summary += fmt.Sprintf("; %d cannot be downloaded again", freed.Expired)
	}
	if n := freed.Files - freed.Expired; n > 0 {
		summary += fmt.Sprintf("; %d can be downloaded again until at least %s", n,
			render.Minute(freed.NextExpiry, s.cfg.Zone))
	}
	if result.Kept > 0 {
		s.ui.Say("Kept %s (%s) that cannot be downloaded again, because the nodes no longer have them. To remove "+
			"them too, add %s.", render.Count(result.Kept, "file"), render.Size(all.ExpiredBytes), s.param("expired"))
	}
	return changed(result, "%s", summary)
}
