package envelope

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Version is the first byte of every request, response and subscription. Decoding rejects any other.
const Version = 1

// Labels of what is signed or hashed here. internal/account's registry test knows them too.
const (
	LabelRequest   = "starling/v1/request\x00"
	LabelSubscribe = "starling/v1/subscribe\x00"
	LabelHash      = "starling/v1/envelope-hash\x00"
	LabelDigest    = "starling/v1/digest\x00"
)

// Mode determines whether the operations of a request are atomic.
type Mode uint8

const (
	All  Mode = 0 // stop at the first failure; nothing is applied
	Each Mode = 1 // every operation succeeds or fails independently
)

// Request is one or more operations on one mailbox, replicated as a single Raft entry.
type Request struct {
	Mailbox   ident.MailboxID
	Authority [32]byte // the key that signs: the authority or the mailbox key; zero: unsigned
	MinSeq    Seq      // reads: the replica must have applied at least this sequence number of the mailbox
	Mode      Mode
	Ops       []Op // 1 to MaxOps
}

// Op is one operation. Only this package implements it.
type Op interface{ kind() opKind }

type opKind uint8

// Kinds of operations on the wire. 9 (expire) is reserved.
const (
	opStore        opKind = 1
	opRetrieve     opKind = 2
	opRetrieveKey  opKind = 3
	opDelete       opKind = 4
	opDeleteBefore opKind = 5
	opSetAuthority opKind = 6
	opInfo         opKind = 7
	opCapability   opKind = 10
	opDigest       opKind = 11
	opHas          opKind = 12
	opFetched      opKind = 13
	opTestPush     opKind = 14
	opRepair       opKind = 15
	opRegrant      opKind = 16
)

// Store puts one envelope into the mailbox.
type Store struct {
	Namespace Namespace
	Key       [KeySize]byte // zero in namespaces that are not keyed
	TTL       uint32        // seconds; 0: permanent, where the namespace allows it
	// compare-and-set: the namespace's head (0: empty); in keyed namespaces the key's
	IfHead  *Seq
	IfCerts *Seq // the head of the mailbox's certificate log
	// the generation of the group's log; a delegate's store to GroupMail or GroupLeaves must carry it
	IfGeneration *ident.GroupGeneration
	// kind u8 | length u16 | bytes, for stores that carry no authority; may be empty
	Admission []byte
	Body      []byte
	// Wake marks a message in Inbox or GroupMail that should notify, and Silent one in GroupMail that should not.
	Wake   *Tag
	Silent bool
	Note   []byte // only with Wake: NoteSize or LongNoteSize bytes, which nodes pass on to push nodes; may be empty
}

// Retrieve reads envelopes with a sequence number above After, in order, from the named namespaces.
type Retrieve struct {
	Namespaces []Namespace // 1 to MaxNamespaces
	After      Seq
	MaxCount   uint16 // 0: MaxPageCount
	MaxBytes   uint32 // 0: MaxPage
}

// RetrieveKey reads the newest envelope under a key of a keyed namespace.
type RetrieveKey struct {
	Namespace Namespace
	Key       [KeySize]byte
}

// Delete removes envelopes by hash. With Required the absence of one is an error.
type Delete struct {
	Namespace Namespace // 0: any namespace
	Required  bool
	Hashes    []Hash // 1 to MaxDeleteHashes
}

// DeleteBefore removes the envelopes stored before a given time (MaxInt64: all).
type DeleteBefore struct {
	Namespace Namespace // 0: everywhere but certs and contest
	Before    unixms.Time
}

// AuthorityChange is the kind of a change of a mailbox's authority.
type AuthorityChange uint8

const (
	Genesis AuthorityChange = 1 // creates the mailbox; signed by the mailbox key
	Rotate  AuthorityChange = 2 // signed by the current authority
	Recover AuthorityChange = 3 // signed by the mailbox key
)

// NoRecover creates a group's mailbox. The genesis holds the first commit, the mailbox key signs nothing after
// it, and only commits change the authority, which is the admin key. Bit 0 is reserved.
const NoRecover uint8 = 1 << 1

// SetAuthority makes Key the authority of the mailbox.
type SetAuthority struct {
	Change AuthorityChange
	Key    [32]byte
	Flags  uint8 // 0, or NoRecover in a genesis
	// Permit stands in for the mailbox key's signature on a recover, which then also creates a missing
	// mailbox.
	Permit *Permit
}

// Info asks for the mailbox's and the replica's limits.
type Info struct{}

// Digest asks a replica for a hash of its own envelopes in the namespaces, above After and up to UpTo. A client
// compares it with the envelopes from another replica. It needs the same rights as Retrieve.
type Digest struct {
	Namespaces  []Namespace // 1 to MaxNamespaces
	After, UpTo Seq
	Lasting     int64    // milliseconds; envelopes with a shorter lifetime are left out
	Sum         [32]byte // digest of the preceding range; zero: none
}

// Has asks a replica whether it has stored the envelope with this hash. Anyone who knows the hash may ask, such
// as a sender that cannot read the mailbox.
type Has struct {
	Namespace Namespace
	Hash      Hash
}

func (Store) kind() opKind        { return opStore }
func (Retrieve) kind() opKind     { return opRetrieve }
func (RetrieveKey) kind() opKind  { return opRetrieveKey }
func (Delete) kind() opKind       { return opDelete }
func (DeleteBefore) kind() opKind { return opDeleteBefore }
func (SetAuthority) kind() opKind { return opSetAuthority }
func (Info) kind() opKind         { return opInfo }
func (Digest) kind() opKind       { return opDigest }
func (Has) kind() opKind          { return opHas }

// Hash identifies an envelope: SHA-256 over label, mailbox, namespace, key and body.
type Hash [32]byte

// HashOf returns the hash of the envelope with these fields.
func HashOf(m ident.MailboxID, ns Namespace, key [KeySize]byte, body []byte) (h Hash) {
	d := sha256.New()
	d.Write([]byte(LabelHash))
	d.Write(m[:])
	d.Write(binary.BigEndian.AppendUint16(nil, uint16(ns)))
	d.Write(key[:])
	d.Write(body)
	d.Sum(h[:0])
	return h
}

// Fold extends the digest before with e. The digest of no envelopes is zero.
func Fold(before [32]byte, m ident.MailboxID, e *Envelope) [32]byte {
	var b [len(LabelDigest) + 32 + 8 + 8 + 32]byte
	p := append(append(b[:0], LabelDigest...), before[:]...)
	p = binary.BigEndian.AppendUint64(p, uint64(e.Seq))
	p = binary.BigEndian.AppendUint64(p, uint64(e.StoredAt))
	h := HashOf(m, e.Namespace, e.Key, e.Body)
	return sha256.Sum256(append(p, h[:]...))
}

// ReadOnly reports whether the request changes nothing, so that it needs no Raft entry.
func (r *Request) ReadOnly() bool {
	for _, op := range r.Ops {
		switch op.(type) {
		case Retrieve, RetrieveKey, Info, Digest, Has, Fetched, TestPush:
		default:
			return false
		}
	}
	return true
}

// Stores reports whether the request puts anything into the mailbox.
func (r *Request) Stores() bool {
	return slices.ContainsFunc(r.Ops, func(op Op) bool { return op.kind() == opStore })
}

// Conditional reports whether the request has a store with IfHead.
func (r *Request) Conditional() bool {
	return slices.ContainsFunc(r.Ops, func(op Op) bool {
		put, ok := op.(Store)
		return ok && put.IfHead != nil
	})
}

// OwnWord reports whether the request has a Digest or Has, which the receiving replica must answer itself.
func (r *Request) OwnWord() bool {
	return slices.ContainsFunc(r.Ops, func(op Op) bool { k := op.kind(); return k == opDigest || k == opHas })
}
