package client_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store/storetest"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// reactionMarker has 11 bytes, because the 4 of a single emoji also occur in ciphertext by chance.
const reactionMarker = "🧑\u200d🚀"

// markers are planted in each kind of content.
var markers = []string{"鿠鿡鿢", "ZEDITED", "ZDRAFT", "ZFILENAME", "ZPREVIEW", "ZTITLE", "ZPICTURE", reactionMarker}

// remains returns the markers that the files of a profile hold once they are decrypted, and "file" if it has a
// cached attachment.
func remains(t *testing.T, dir string) (found []string) {
	t.Helper()
	synctest.Wait()
	keys, err := profile.KeysOf(dir, "")
	must(t, err)
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if filepath.Base(filepath.Dir(path)) == core.FilesDir {
			found = append(found, "file")
		}
		b, err := os.ReadFile(path)
		b = append(b, storetest.Decrypt(b, keys.Store)...)
		for _, marker := range markers {
			// The text index has words in lower case.
			if bytes.Contains(b, []byte(marker)) || bytes.Contains(b, bytes.ToLower([]byte(marker))) {
				found = append(found, marker)
			}
		}
		return err
	}))
	slices.Sort(found)
	return slices.Compact(found)
}

func wantNoRemains(t *testing.T, devices ...*device) {
	t.Helper()
	for _, d := range devices {
		if found := remains(t, d.cfg.Dir); len(found) > 0 {
			t.Errorf("the profile of %s still holds %q", d.cfg.Label, found)
		}
	}
}

// plant drafts, sends and edits a message that has every marker but that of the reaction.
func (d *device) plant(t *testing.T, to ident.Peer, timer *client.Timer, withFile bool) client.Ref {
	t.Helper()
	const url = "https://example.org/"
	must(t, d.Conversation(to).SetDraft(t.Context(), "ZDRAFT"))
	out := client.Outgoing{Text: strings.Repeat("鿠鿡鿢 ", 900) + url, Expire: timer,
		Link: &client.Link{URL: url, Title: "ZTITLE", Picture: []byte("ZPICTURE")}}
	if withFile {
		out.Files = []client.File{{Name: "ZFILENAME", Data: strings.NewReader("data"),
			Media: client.Media{Preview: []byte("ZPREVIEW")}}}
	}
	sent, err := d.Send(t.Context(), to, out)
	must(t, err)
	ref := client.Ref{Author: d.id(), ID: sent.ID}
	time.Sleep(5 * time.Second) // it is indexed
	_, err = d.Message(ref).Edit(t.Context(), "鿠鿡鿢 ZEDITED "+url)
	must(t, err)
	time.Sleep(5 * time.Second)
	return ref
}

func TestDeletedContentLeavesEveryProfile(t *testing.T) {
	testenv.Slow(t)
	type scene struct {
		phone, bob *device
		ref        client.Ref
		peerOf     map[*device]ident.Peer
	}
	for name, tt := range map[string]struct {
		timer  *client.Timer
		remove func(t *testing.T, s scene)
	}{
		"for everyone": {remove: func(t *testing.T, s scene) {
			_, err := s.phone.Message(s.ref).DeleteForEveryone(t.Context())
			must(t, err)
		}},
		"for each account": {remove: func(t *testing.T, s scene) {
			for d := range s.peerOf {
				_, err := d.Message(s.ref).Delete(t.Context())
				must(t, err)
			}
		}},
		"cleared": {remove: func(t *testing.T, s scene) {
			for d, peer := range s.peerOf {
				must(t, d.Conversation(peer).Clear(t.Context()))
			}
		}},
		"expired": {timer: &client.Timer{After: 2 * time.Minute}, remove: func(*testing.T, scene) {
			time.Sleep(2*time.Minute - 15*time.Second)
		}},
		"expired after reading": {timer: &client.Timer{After: time.Minute, AfterRead: true},
			remove: func(t *testing.T, s scene) {
				_, err := s.bob.Conversation(s.peerOf[s.bob]).MarkRead(t.Context())
				must(t, err)
				time.Sleep(time.Minute)
			}},
	} {
		for _, where := range []string{"direct", "group"} {
			t.Run(name+"/"+where, func(t *testing.T) {
				testenv.LongExcept(t, "for_everyone/group", "for_each_account/direct", "cleared/direct", "expired/group")
				inFakeTime(t, func(t *testing.T, m mailboxes) {
					phone, tablet, bob := couple(t, m, new(atomic.Bool))
					s := scene{phone: phone, bob: bob, peerOf: map[*device]ident.Peer{phone: bob.id(), bob: phone.id()}}
					if where == "group" {
						id := phone.group(t, "band").ID
						phone.add(t, id, bob)
						tablet.in(t, id, "two members", members(2))
						s.peerOf[phone], s.peerOf[bob] = id, id
					}
					s.ref = phone.plant(t, s.peerOf[phone], tt.timer, true)
					_, err := bob.Message(s.ref).React(t.Context(), reactionMarker)
					must(t, err)
					_, err = bob.Send(t.Context(), s.peerOf[bob], client.Outgoing{Text: "reply", ReplyTo: &s.ref.ID})
					must(t, err)
					time.Sleep(5 * time.Second)
					for _, d := range []*device{phone, tablet, bob} {
						r, err := d.OpenAttachment(patient(t), d.file(t, s.ref.ID))
						must(t, err)
						_, err = io.Copy(io.Discard, r)
						must(t, errors.Join(err, r.Close()))
						if found := remains(t, d.cfg.Dir); len(found) < len(markers) {
							t.Fatalf("before the deletion %s holds only %q", d.cfg.Label, found)
						}
					}
					tt.remove(t, s)
					time.Sleep(time.Minute)
					wantNoRemains(t, phone, tablet, bob)
				})
			})
		}
	}
}

func TestDeletedContentLeavesTheOutboxOfAnOfflineDevice(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		phone, tablet, bob := couple(t, m, &gate)
		refs := []client.Ref{phone.plant(t, bob.id(), nil, false)} // acknowledged, but not yet confirmed
		gate.Store(false)
		refs = append(refs, phone.plant(t, bob.id(), nil, true), phone.plant(t, bob.id(), nil, false),
			phone.plant(t, phone.id(), nil, false))
		later, err := phone.Schedule(t.Context(), bob.id(), client.Outgoing{Text: "ZDRAFT"}, time.Now().Add(time.Hour))
		must(t, err)
		must(t, phone.Unschedule(t.Context(), later.ID))
		for _, ref := range refs {
			_, err := phone.Message(ref).DeleteForEveryone(t.Context())
			must(t, err)
		}
		time.Sleep(time.Minute)
		wantNoRemains(t, phone)
		gate.Store(true)
		time.Sleep(5 * time.Minute)
		wantNoRemains(t, phone, tablet, bob)
		must(t, phone.Idle(patient(t)))
	})
}

func TestClosingPurgesAtOnce(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all := friends(t, m, "Alice", "Bob")
		ref := all[0].plant(t, all[1].id(), nil, true)
		_, err := all[0].Message(ref).Delete(t.Context())
		must(t, err)
		all[0].stop()
		wantNoRemains(t, all[0])
	})
}

// A device that was offline may get an edit whose message has expired or was cleared.
func TestEditDoesNotOutliveItsMessage(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		phone, tablet, bob := couple(t, m, new(atomic.Bool))
		cleared := phone.send(t, bob.id(), "cleared")
		bob.message(t, "cleared")
		must(t, bob.Conversation(phone.id()).Clear(t.Context()))
		time.Sleep(time.Second)
		_, err := phone.Message(client.Ref{Author: phone.id(), ID: cleared.ID}).Edit(t.Context(), "ZEDITED")
		must(t, err)
		time.Sleep(time.Minute)
		wantNoRemains(t, bob)
		_, err = phone.Message(client.Ref{Author: phone.id(), ID: cleared.ID}).Delete(t.Context())
		must(t, err)
		time.Sleep(time.Second)

		tablet.stop()
		bob.stop()
		phone.plant(t, bob.id(), &client.Timer{After: 30 * time.Second}, false)
		time.Sleep(30 * time.Second)
		tablet, bob = tablet.reopen(t), bob.reopen(t)
		time.Sleep(time.Minute)
		wantNoRemains(t, phone, tablet, bob)
	})
}
