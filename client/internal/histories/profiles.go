package histories

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/username"
)

// An account's picture and username arrive in one profile with its name, and have its time. So the sum of the names also
// tells whether they differ, and stays comparable with that of release 0.7, which skips these records.

// packProfile adds the picture and the username of an account, if it has either, and reports whether they fit.
func packProfile(tx *store.Tx, p *history.Packer, id ident.AccountID) bool {
	shown := tx.Username(id)
	r := history.Profile{Account: id, Username: shown.Name, UsernameAt: shown.ShownAt}
	r.Picture, r.PictureAt = tx.Picture(id)
	if r.PictureAt == 0 && r.UsernameAt == 0 && r.Username == "" {
		return true
	}
	return p.Profile(&r)
}

// PackProfiles returns the records of other accounts' pictures and usernames that fit in limit bytes. Contacts come first.
func PackProfiles(tx *store.Tx, limit int) (records []byte) {
	peers := tx.Peers()
	contacts := slices.DeleteFunc(slices.Clone(peers), func(p store.Peer) bool { return !p.Approved })
	others := slices.DeleteFunc(peers, func(p store.Peer) bool { return p.Approved })
	for _, p := range slices.Concat(contacts, others) {
		one := history.NewPacker(limit - len(records))
		packProfile(tx, one, p.Account)
		records = append(records, one.Bytes()...)
	}
	return records
}

// profile keeps the newer of two pictures of an account, and of two usernames.
func (im *importer) profile(rec *history.Profile) {
	id := rec.Account
	if id == im.c.core.Me {
		return
	}
	if rec.PictureAt != 0 && im.tx.SetPicture(id, rec.Picture, im.capped(rec.PictureAt)) {
		im.fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
	}
	shown, at := im.tx.Username(id), im.capped(rec.UsernameAt)
	name, _ := username.Parse(rec.Username) // an invalid name counts as none
	unknown := shown.Name == "" && shown.ShownAt == 0
	if at <= shown.ShownAt && !unknown {
		return
	}
	shown.ShownAt = at
	if shown.Name != string(name) {
		shown.Name, shown.CheckedAt, shown.Valid = string(name), 0, false
		im.fx.Then(im.c.core.Wake) // it is shown once it is checked
	}
	im.tx.PutUsername(shown)
}
