package webui

import (
	"crypto/rand"
	"net/url"
)

// A place is what the browser's Back button and a reload return to. Browsers write their history to disk, so the
// page gets only a random token for it.
type place struct{ conversation, page, panel, folder string }

// placeToken returns the token of a view's place.
func (a *account) placeToken(v *view) string {
	at := place{v.Conversation, v.Page, v.Panel, v.Folder}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.places[at] == "" {
		a.places[at] = rand.Text()
	}
	return a.places[at]
}

// placeOf returns the place of a token, which is unknown after a restart.
func (a *account) placeOf(token string) (place, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for at, known := range a.places {
		if known == token {
			return at, true
		}
	}
	return place{}, false
}

// returnTo shows the place of a token.
func (k *call) returnTo(v *view) {
	v.openDialog("", nil)
	at, known := k.placeOf(k.args.Get("place"))
	if !known {
		return
	}
	if at.conversation != v.Conversation || at.page != v.Page {
		k.args = url.Values{"peer": {at.conversation}}
		k.open(v)
	}
	v.Page, v.Panel, v.Folder = at.page, at.panel, at.folder
}
