package groupchat

import (
	"crypto/rand"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// storeBody stores any body in a group, with a note and under any key.
func (d *device) storeBody(t testing.TB, id ident.GroupID, message ident.MessageID, body *bodyv1.Body, key private.Key) error {
	t.Helper()
	raw, err := proto.Marshal(body)
	ok(t, "encode", err)
	s := d.state(t, id)
	blob, err := s.Seal(rand.Reader, d.core.Net.Now(), message, raw)
	ok(t, "seal", err)
	_, _, err = d.member.Request(patient(t), id, member.SeedKey{Seed: key}, envelope.Store{Namespace: envelope.GroupMail,
		TTL: 600, IfGeneration: new(s.Generation()), Body: blob, Wake: &envelope.Tag{1}, Note: make([]byte, envelope.NoteSize)})
	return err
}

func TestModifiedClientOfAPlainMemberCannotMentionEverybody(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		admin, mallory, reader := all[0], all[1], all[2]
		toAll := func(text string) *bodyv1.Text { return &bodyv1.Text{Text: text, MentionsAll: true} }
		message := func(text string) *bodyv1.Body { return &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: toAll(text)}} }
		check := func(row *store.Message, want bool) {
			t.Helper()
			body, _ := content.DecodeBody(row.Body) // which a history passes on to other devices
			if row.Mentioned != want || content.TextOf(body).GetMentionsAll() != want {
				t.Errorf("%q: got mentioned %t and the body %v, want %t in both", row.Text, row.Mentioned, body, want)
			}
		}
		moderate, _ := admin.state(t, id).ModerateKey()
		ok(t, "store as an admin", admin.storeBody(t, id, ident.MessageID{1}, message("admin"), moderate))
		check(reader.message(t, "admin"), true)

		s, forged := mallory.state(t, id), ident.MessageID{2}
		if err := mallory.storeBody(t, id, forged, message("read key"), s.ReadKey()); !errors.Is(err, fault.Denied) {
			t.Errorf("store with the read key: got %v, want Denied", err)
		}
		ok(t, "store as a member", mallory.storeBody(t, id, forged, message("member"), s.WriteKey()))
		check(reader.message(t, "member"), false)

		edit := &bodyv1.Body{Kind: &bodyv1.Body_Edit{Edit: &bodyv1.Edit{MessageId: forged[:], Text: toAll("edited")}}}
		ok(t, "store an edit", mallory.storeBody(t, id, ident.MessageID{3}, edit, s.WriteKey()))
		check(reader.next(t, "the edit", func(e core.Event) bool { return e.Row != nil && e.Row.Text == "edited" }).Row, false)
	})
}
