package groups

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/hpke"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// A generation has a power of two of slots, from minSlots to MaxSlots.
const (
	minSlots    = 16
	MaxSlots    = 1024
	contentSize = 4 + 1 + 4*32 + 64
	boxSize     = encSize + contentSize + 16
)

// Locator is the key of a slot in the mailbox's namespace of slots.
type Locator = [envelope.KeySize]byte

// locate returns the locator of a slot: with index 0 the one that starts a generation or admits an account,
// otherwise the one of the commit that promotes the account.
func locate(slot *secret, g ident.GroupGeneration, index uint64) Locator {
	return locateBy(labelLocator, slot, g, index)
}

func locateBy(label string, slot *secret, g ident.GroupGeneration, n uint64) (l Locator) {
	h := hmac.New(sha256.New, slot.b[:])
	h.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32([]byte(label), uint32(g)), n))
	copy(l[:], h.Sum(nil))
	return l
}

func bucketOf(members int) int {
	n := minSlots
	for n < members {
		n *= 2
	}
	return n
}

// slotContext binds a slot to its commit.
func (at *place) slotContext(g ident.GroupGeneration, index uint64, prev [32]byte) []byte {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, uint32(g)), index)
	return concat("", at.group[:], at.mailbox[:], b, prev[:])
}

func (k *grant) add(b *cryptobyte.Builder) {
	b.AddUint32(k.day)
	b.AddUint8(uint8(k.role))
	for _, s := range []*secret{&k.ck, &k.all, &k.next, &k.power} {
		b.AddBytes(s.b[:])
	}
}

func (k *grant) readFrom(s *cryptobyte.String) bool {
	if !s.ReadUint32(&k.day) || k.day > maxDay || !s.ReadUint8((*uint8)(&k.role)) {
		return false
	}
	for _, x := range []*secret{&k.ck, &k.all, &k.next, &k.power} {
		if !s.CopyBytes(x.b[:]) {
			return false
		}
	}
	return k.role >= Plain && k.role <= Admin && k.power.zero() == (k.role == Plain)
}

// sealer seals the slots of one commit.
type sealer struct {
	private.Redacted
	info   []byte
	author ed25519.PrivateKey // expanded once, since it may sign a thousand slots

	withheld   Withheld
	nobody     []byte // the leaf key of the slots of those who are shut out
	opensToday bool   // see Proposal
}

func (at *place) sealer(g ident.GroupGeneration, index uint64, prev [32]byte, author *secret) *sealer {
	return &sealer{info: at.slotContext(g, index, prev), author: ed25519.NewKeyFromSeed(author.b[:])}
}

// withhold applies w to the slots. leafOf then returns a throwaway key for those who are shut out.
func (s *sealer) withhold(rng io.Reader, w Withheld) (err error) {
	s.withheld = w
	if len(w.ShutOut) > 0 {
		s.nobody, err = throwawayLeaf(rng)
	}
	return err
}

// leafOf returns the key that a member's slot is encrypted to.
func (s *sealer) leafOf(m *Member) []byte {
	if slices.Contains(s.withheld.ShutOut, Target{Account: m.Account, Joined: m.Joined}) {
		return s.nobody
	}
	return m.Leaf
}

// throwawayLeaf returns a leaf key whose private half nobody has.
func throwawayLeaf(rng io.Reader) ([]byte, error) {
	key, err := newSecret(rng)
	if err != nil {
		return nil, err
	}
	defer key.wipe()
	return key.box().PublicKey().Bytes(), nil
}

func (s *sealer) slot(leaf []byte, at Locator, k *grant) (envelope.Slot, error) {
	b := cryptobyte.NewBuilder(make([]byte, 0, contentSize))
	k.add(b)
	content := b.BytesOrPanic()
	content = append(content, ed25519.Sign(s.author, concat(labelSlotSign, s.info, at[:], content))...)
	defer clear(content)
	box, err := boxSeal(leaf, concat(labelSlot, s.info), content)
	return envelope.Slot{Locator: at, Sealed: box}, err
}

// fill pads slots with decoys to the bucket size and sorts them by locator, which is a random order. The
// decoys are encrypted to one throwaway key: a ciphertext does not reveal its recipient, while random bytes
// might not be a valid ciphertext.
func (s *sealer) fill(rng io.Reader, slots []envelope.Slot) ([]envelope.Slot, error) {
	leaf, err := throwawayLeaf(rng)
	if err != nil {
		return nil, err
	}
	for n := bucketOf(len(slots)); len(slots) < n; {
		at, err := newSecret(rng)
		if err != nil {
			return nil, err
		}
		box, err := boxSeal(leaf, concat(labelSlot, s.info), make([]byte, contentSize))
		if err != nil {
			return nil, err
		}
		slots = append(slots, envelope.Slot{Locator: Locator(at.b[:len(Locator{})]), Sealed: box})
	}
	return sortSlots(slots), nil
}

func sortSlots(slots []envelope.Slot) []envelope.Slot {
	slices.SortFunc(slots, func(a, b envelope.Slot) int { return slices.Compare(a.Locator[:], b.Locator[:]) })
	return slots
}

// opened is a decrypted slot whose signature is not verified yet.
type opened struct {
	*grant
	door    bool // it belongs to a self-join invitation
	at      Locator
	signed  []byte
	sig     []byte
	context []byte
}

// of reports whether the author of the commit that led to t signed the slot, and its day is near the
// commit's.
func (o *opened) of(t *taken) bool {
	return near(o.day, t.at) && verify(t.signer, o.sig, labelSlotSign, o.context, o.at[:], o.signed)
}

// openSlot decrypts c's slot at a locator with any of the leaf keys. body is the stored form: root 32 |
// sealed. A self-join invitation's slot grants only a plain member's keys and locates no further slot; every
// other slot locates the next.
//
// Errors: Corrupt (it belongs to another commit), Denied (not encrypted to these keys, malformed, or its keys
// are not the commit's).
func (at *place) openSlot(c *commit, where Locator, body []byte, leaves []leafKey) (*opened, error) {
	if len(body) < 32 || [32]byte(body[:32]) != c.SlotsRoot {
		return nil, fault.New(fault.Corrupt, "open slot", "the slot does not belong to commit %d", c.Index)
	}
	o := &opened{at: where, context: at.slotContext(c.Generation, c.Index, c.PrevHash)}
	for i := len(leaves) - 1; i >= 0; i-- {
		key := hpke.PrivateKey(leaves[i].key.box())
		content, err := boxOpen(key, concat(labelSlot, o.context), body[32:])
		if err != nil {
			continue
		}
		k, s := &grant{group: at.group, g: c.Generation, index: c.Index}, cryptobyte.String(content)
		if !k.readFrom(&s) || len(s) != 64 {
			return nil, fault.New(fault.Denied, "open slot", "malformed content")
		}
		pks := publicsOf(&c.CommitHeader)
		if !k.publics().fit(&pks) {
			return nil, fault.New(fault.Denied, "open slot", "the slot's keys are not those of commit %d",
				c.Index)
		}
		if o.door = leaves[i].number == doorLeaf; o.door != k.next.zero() || o.door && k.role != Plain {
			return nil, fault.New(fault.Denied, "open slot", "the slot's keys do not match its role")
		}
		o.grant, o.signed, o.sig = k, content[:contentSize-64], content[contentSize-64:]
		return o, nil
	}
	return nil, fault.New(fault.Denied, "open slot", "no leaf key decrypts the slot")
}
