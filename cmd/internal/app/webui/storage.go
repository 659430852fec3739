package webui

import (
	"html/template"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// storage is the data of the storage page.
type storage struct {
	client.Storage
	Chats []chatSpace
}

// chatSpace is a conversation with the space that its files take.
type chatSpace struct {
	client.FileSpace
	ID, Title string
	Avatar    avatar
}

// Storage returns the space that the profile takes.
func (p *page) Storage() (s storage, err error) {
	s.Storage, err = p.c.Storage(p.ctx)
	for _, space := range s.Conversations {
		row := chatSpace{FileSpace: space.FileSpace, ID: space.Conversation, Title: p.T("Group"),
			Avatar: avatar{Icon: "group"}}
		if c, err := p.Chat(row.ID); err == nil {
			row.Title, row.Avatar = c.Title, c.Avatar
		}
		s.Chats = append(s.Chats, row)
	}
	return s, err
}

// freeable is what the user can remove of a conversation's files.
type freeable struct {
	All, Fetchable client.FileSpace
}

// Freeable returns what freeing a conversation's files would remove.
func (p *page) Freeable(conversation string) (f freeable, err error) {
	peer, err := ident.ParsePeer(conversation)
	if err != nil {
		return f, err
	}
	f.All, err = p.c.Conversation(peer).FreeFiles(p.ctx, client.Freeing{Expired: true, DryRun: true})
	f.Fetchable = client.FileSpace{Files: f.All.Files - f.All.Expired, Bytes: f.All.Bytes - f.All.ExpiredBytes,
		NextExpiry: f.All.NextExpiry}
	return f, err
}

func (k *call) freeStorage() error {
	freed, err := perform(k, (*service.Service).FreeStorage)
	if err == nil {
		k.toast(k.T("Freed {size}", "size", k.wording().size(freed.Value.Bytes)))
	}
	return err
}

// sizeChoice is a value of the setting download-size.
type sizeChoice struct {
	Value, Title string
	Chosen       bool
}

// DownloadSizes returns the choices for the setting download-size, one of which is its value.
func (p *page) DownloadSizes() ([]sizeChoice, error) {
	current, err := p.svc.GetSetting(p.ctx, sessionapi.NameRequest{Name: "download-size"})
	upTo := func(size string) string { return p.T("Up to {size}", "size", size) }
	megabytes := func(n int) string { return upTo(p.T("{number} MB", "number", n)) }
	all := []sizeChoice{{Value: "off", Title: p.T("Never")}, {Value: "5MB", Title: megabytes(5)},
		{Value: "25MB", Title: megabytes(25)}, {Value: "100MiB", Title: megabytes(100)}}
	i := slices.IndexFunc(all, func(c sizeChoice) bool { return c.Value == current.Value })
	if i < 0 {
		i, all = len(all), append(all, sizeChoice{Value: current.Value, Title: upTo(current.Value)})
	}
	all[i].Chosen = true
	return all, err
}

// expiry says when a file that is not on this device expires on the nodes. It returns "" for one that is here.
func (p *page) expiry(a client.Attachment) template.HTML {
	at := a.ExpiresAt.In(p.tab.zone.Load())
	switch left := at.Sub(p.Now); {
	case a.Downloaded:
		return ""
	case a.InBackup:
		return p.H("In your backup")
	case left <= 0:
		return p.H("Expired")
	case sameDay(at, p.Now):
		return p.H("Expires at {time}", "time", asClock.of(at))
	case left < 300*24*time.Hour:
		return p.H("Expires {date}", "date", asShortDay.of(at))
	}
	return p.H("Expires {date}", "date", asShortDate.of(at))
}

// DownloadsPaused reports whether files wait for space.
func (p *page) DownloadsPaused() bool { return p.c.DownloadsPaused() }

// HistoryProgress returns the histories that this device is sending or receiving.
func (p *page) HistoryProgress() ([]client.HistoryTransfer, error) {
	all, err := p.c.Histories(p.ctx)
	return slices.DeleteFunc(all, func(t client.HistoryTransfer) bool { return t.Done }), err
}
