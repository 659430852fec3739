package hostile

import (
	"context"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/crypto/chacha20poly1305"
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A Thief is a modified client with a device's keys. It never reads its account's log, so no removal stops it.
type Thief struct {
	Keys *account.State
	// Do sends an unsigned request to the cluster.
	Do func(context.Context, *envelope.Request) (*envelope.Response, error)
	// Backdate is how long ago its messages claim to have been written.
	Backdate time.Duration
}

// StealKeys reads the keys of a profile without a password (docs/internals/formats/profile.md, section 10.1).
func StealKeys(dir string) (*account.State, error) {
	const keySize, wrapEnd = 32, 1 + chacha20poly1305.NonceSizeX + 32 + chacha20poly1305.Overhead
	master, err := os.ReadFile(filepath.Join(dir, "key"))
	if err != nil {
		return nil, err
	}
	file, err := os.ReadFile(filepath.Join(dir, "secrets"))
	if err != nil {
		return nil, err
	}
	if len(master) < keySize || len(file) < 2*wrapEnd {
		return nil, errors.New("steal keys: the profile's files are too short")
	}
	opened, err := hkdf.Key(sha256.New, master[:keySize], nil, "starling/v1/client-secrets-key\x00", keySize)
	if err != nil {
		return nil, err
	}
	for _, layer := range [][]byte{file[1:wrapEnd], file[wrapEnd:]} {
		aead, err := chacha20poly1305.NewX(opened)
		if err != nil {
			return nil, err
		}
		n := aead.NonceSize()
		opened, err = aead.Open(nil, layer[:n], layer[n:], []byte("starling/v1/client-secrets\x00"))
		if err != nil {
			return nil, err
		}
	}
	return account.UnmarshalState(opened)
}

// Rotate starts a generation that never reaches the nodes.
func (t *Thief) Rotate() error {
	change, err := t.Keys.Rotate(rand.Reader, account.Rotation{}, time.Now())
	if err != nil {
		return err
	}
	put := change.Request.Ops[0].(envelope.Store)
	seq := max(t.Keys.CertsHead()+1, envelope.Seq(time.Now().UnixMilli()))
	t.Keys.LearnCerts([]envelope.Envelope{{Namespace: envelope.Certs, Seq: seq, Key: put.Key, Body: put.Body}})
	_, err = t.Keys.Adopt(rand.Reader, change.Group)
	return err
}

// Send stores a message in an account's inbox, with the thief's certificates and day record.
func (t *Thief) Send(ctx context.Context, to ident.AccountID, body *bodyv1.Body) error {
	mailbox, err := account.MailboxOf(to, t.Keys.Cluster())
	if err != nil {
		return err
	}
	now := time.Now()
	public, err := t.request(ctx, mailbox, envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Certs}},
		envelope.RetrieveKey{Namespace: envelope.Days, Key: account.DayKey(account.Day(now))})
	if err != nil {
		return err
	}
	chain, err := account.ChainOfLog(to, account.OpenCerts(to, public[0].Envelopes))
	if err != nil {
		return err
	}
	record, err := account.OpenRecord(to, public[1].Envelopes[0])
	if err != nil {
		return err
	}
	m := account.Outgoing{SentAt: unixms.Of(now.Add(-t.Backdate))}
	rand.Read(m.ID[:])
	m.Body, err = proto.Marshal(body)
	if err != nil {
		return err
	}
	blob, err := t.Keys.Seal(account.Recipient{Chain: chain, Record: record}, m, now)
	if err != nil {
		return err
	}
	const ttl, maxWork = 14 * 24 * 3600, 20
	hash := envelope.HashOf(mailbox, envelope.Inbox, [envelope.KeySize]byte{}, blob)
	for bits := uint8(0); ; bits += 4 {
		_, err = t.request(ctx, mailbox, envelope.Store{Namespace: envelope.Inbox, TTL: ttl, Body: blob,
			Admission: envelope.SolveStamp(mailbox, hash, unixms.Of(now), bits)})
		if !errors.Is(err, fault.Denied) || bits >= maxWork {
			return err
		}
	}
}

func (t *Thief) request(ctx context.Context, m ident.MailboxID, ops ...envelope.Op) ([]envelope.Result, error) {
	resp, err := t.Do(ctx, &envelope.Request{Mailbox: m, Ops: ops})
	if err != nil {
		return nil, err
	}
	return resp.Results, resp.Err()
}

// Text returns the body of a text message.
func Text(text string) *bodyv1.Body {
	return &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: text}}}
}

// Edit returns the body that replaces the text of a message.
func Edit(id ident.MessageID, text string) *bodyv1.Body {
	return &bodyv1.Body{Kind: &bodyv1.Body_Edit{Edit: &bodyv1.Edit{MessageId: id[:], Text: &bodyv1.Text{Text: text}}}}
}

// Deletion returns the body that deletes a message for everyone.
func Deletion(id ident.MessageID) *bodyv1.Body {
	return &bodyv1.Body{Kind: &bodyv1.Body_Deletion{Deletion: &bodyv1.Deletion{MessageIds: [][]byte{id[:]}}}}
}

// Ends lets thieves reach the nodes of a cluster without circuits.
type Ends struct {
	Runs   func(ident.NodeID) bool // nil: all nodes do
	byNode sync.Map
}

// Storage is the Storage of a node.EmbeddedConfig.
func (e *Ends) Storage(node ident.NodeID, end onionrouter.Storage) onionrouter.Storage {
	e.byNode.Store(node, end)
	return end
}

// Do sends an unsigned request to each node until one serves its mailbox.
func (e *Ends) Do(ctx context.Context, r *envelope.Request) (resp *envelope.Response, err error) {
	err = fault.New(fault.Unavailable, "reach mailbox", "no node runs")
	for id, end := range e.byNode.Range {
		if e.Runs != nil && !e.Runs(id.(ident.NodeID)) {
			continue
		}
		signed := envelope.Signed{TimeMS: unixms.Of(time.Now()), Bytes: r.Encode()}
		resp, err = envelope.DecodeResponse(end.(onionrouter.Storage).Do(ctx, [32]byte{}, signed.Encode()))
		if err == nil && !errors.Is(resp.Err(), fault.WrongSwarm) && !errors.Is(resp.Err(), fault.Unavailable) {
			break
		}
	}
	return resp, err
}
