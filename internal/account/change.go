package account

import (
	"io"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// FirstRecords is the number of day records that a new generation is stored with.
	FirstRecords = 16
	// RecordsPerRequest is the maximum number of days for Publish.
	RecordsPerRequest = 19
)

// RecordsAhead returns how many days' records are published, today's included, where mail waits for keepDays. A
// device publishes more when the last is less than keepDays ahead.
func RecordsAhead(keepDays int) int { return keepDays + 2 }

// Change is a generation change as one atomic batch (docs/internals/formats/accounts.md, section 5.9).
type Change struct {
	G       ident.Generation
	Request *envelope.Request // mode All; operation 0 stores the certificate
	Group   []byte            // body of the DeviceGroup's envelope, for Adopt
}

// Pending is a batch that the state holds until it is known to be stored: the genesis or recover of this
// device. Its signer, the mailbox key, is erased with it.
type Pending struct {
	Change *Change
	Signer *MailboxKey
}

// changePlan holds the parameters in which genesis, rotate and recover differ.
type changePlan struct {
	kind     CertKind
	g        ident.Generation
	prev     *Cert    // nil: genesis, or the certificates are lost
	ask      *certKey // nil: genesis, recover
	root     *Root    // nil: rotate
	devices  []Device
	tombs    []Tombstone
	vaultPK  []byte
	vault    []vaultKey // newest first
	newVault bool       // vault[0] is new: store its wrap
	signer   [32]byte
	change   envelope.AuthorityChange
	admit    []byte
}

// Create creates an account and returns a State that holds the genesis batch as Pending. The caller sends it,
// signed by Pending's signer for each circuit, learns its certificate from the log, and calls Adopt. admission
// is attached to its first store. Errors: those of NewDevice.
func Create(rng io.Reader, root *Root, cluster ident.ClusterID, label string, now time.Time,
	admission []byte) (*State, error) {
	s, err := NewDevice(rng, root.ID(), cluster, label, now)
	if err != nil {
		return nil, err
	}
	return s, s.begin(rng, root, changePlan{kind: CertGenesis, g: 1, change: envelope.Genesis,
		admit: admission}, now)
}

// PendingDelta returns the request that stores a delta of the documents in the pending generation, and its signer.
// It can be sent as soon as the generation is stored, before that is confirmed and adopted. Errors: NotFound (nothing
// is pending), those of SealDocument.
func (s *State) PendingDelta(rng io.Reader, delta []byte) (*envelope.Request, Signer, error) {
	if s.pending == nil {
		return nil, nil, fault.New(fault.NotFound, "seal delta", "no generation is pending")
	}
	change := s.pending.Change
	group, _, err := openGroup(s.account, change.G, change.Group, []*boxKey{&s.box})
	if err != nil {
		return nil, nil, err
	}
	defer group.gs.wipe()
	body, err := s.sealDocument(rng, &group.vault[0], delta)
	if err != nil {
		return nil, nil, err
	}
	gen := expand(group.gs.b, s.account, change.G, 0) // the authority does not depend on the day
	request := &envelope.Request{Mailbox: s.mailbox,
		Ops: []envelope.Op{envelope.Store{Namespace: envelope.Sync, Body: body}}}
	return request, &gen.auth, nil
}

// Recover builds the next generation, signed by the phrase and with only this device, and keeps it as Pending.
// The caller must have passed the whole certificate log to LearnCerts. Contacts see the recovery. Errors: Denied
// (the phrase is of another account), NotFound (there is no such account), Exists (this device is part of it),
// Internal (rng failed).
func (s *State) Recover(rng io.Reader, root *Root, now time.Time) error {
	return s.RecoverAbove(rng, root, 0, now)
}

// RecoverAbove is like Recover, but skips to a generation above lost. Errors: those of Recover.
func (s *State) RecoverAbove(rng io.Reader, root *Root, lost ident.Generation, now time.Time) error {
	if root.ID() != s.account {
		return fault.New(fault.Denied, "recover account", "the phrase belongs to another account")
	}
	if s.chain == nil {
		return fault.New(fault.NotFound, "recover account", "no such account: it has no certificate")
	}
	if s.gen != nil && !s.revoked {
		return fault.New(fault.Exists, "recover account", "this device is part of generation %d", s.gen.g)
	}
	prev := s.chain.Head()
	plan := changePlan{kind: CertRecover, g: max(prev.G, lost) + 1, prev: prev, change: envelope.Recover,
		tombs: s.tombs}
	for _, d := range s.devices {
		if d.ID != s.device {
			plan.tombs = addTomb(plan.tombs, Tombstone{ID: d.ID, At: unixms.Of(now), Reason: TombRecovered})
		}
	}
	if err := s.begin(rng, root, plan, now); err != nil {
		return err
	}
	s.seen = prev.G // a revoked device stays revoked until it adopts the new generation
	return nil
}

// begin builds a change, signed by the phrase, whose only device is this one.
func (s *State) begin(rng io.Reader, root *Root, plan changePlan, now time.Time) error {
	if err := s.addDataKey(rng, &plan, false); err != nil {
		return err
	}
	vaultKeyPair := root.vaultKey()
	mailboxKey := root.MailboxKey(s.cluster)
	plan.root, plan.signer = root, mailboxKey.Public()
	plan.vaultPK = vaultKeyPair.public()
	plan.devices = []Device{{
		ID: s.device, Label: s.label, AddedAt: unixms.Of(now), LastSeen: Day(now),
		sign: s.sign.public(), box: s.box.public(), next: s.after.public(),
	}}
	c, err := s.build(rng, plan, now)
	if err != nil {
		return err
	}
	s.pending = &Pending{Change: c, Signer: mailboxKey}
	return nil
}

// Rotation describes the changes to the device list in a new generation.
type Rotation struct {
	Add    []*LinkRequest
	Invite []*Offer                  // devices whose invitation was read
	Rename map[ident.DeviceID]string // new labels
	Remove []ident.DeviceID          // also rotates the data key of the documents
	Silent []ident.DeviceID          // like Remove, for inactive devices (State.Silent)
	Renew  bool                      // rotates the data key without a removal
}

// Rotate builds the next generation, signed by the current one. The caller must first read the sync namespace to
// its head (ApplyAnnouncement) and the certificates (LearnCerts). Rotate does not modify s: store the batch,
// learn its certificate from the log, and Adopt. fault.Stale from the store means that another device was first:
// learn, adopt, and Rotate again.
//
// Errors: Stale (a newer generation is known), Denied (not part of the account), Exists (a device is in the
// group, or was removed from it), Limited (more than MaxDevices), NotFound, Invalid.
func (s *State) Rotate(rng io.Reader, r Rotation, now time.Time) (*Change, error) {
	const op = "rotate generation"
	switch {
	case s.gen == nil || s.revoked:
		return nil, fault.New(fault.Denied, op, "this device is not part of the account")
	case s.chain.G() != s.gen.g:
		return nil, fault.New(fault.Stale, op, "generation %d is known, have %d", s.chain.G(), s.gen.g)
	}
	prev := s.chain.Head()
	plan := changePlan{
		kind: CertRotate, g: prev.G + 1, prev: prev, ask: &s.gen.ask, change: envelope.Rotate,
		signer:  s.gen.auth.Public(),
		vaultPK: s.vaultPK, vault: s.vault, tombs: s.tombs,
	}
	return s.rotate(rng, plan, r, now)
}

// Expel is like Rotate but removes devices with the authority of the phrase, which outranks any holder of this
// generation's keys, including a device's thief. Contacts see it as a recovery; unlisted devices stay. The
// change must be signed by the returned key. Errors: those of Rotate.
func (s *State) Expel(rng io.Reader, root *Root, devices []ident.DeviceID,
	now time.Time) (*Change, *MailboxKey, error) {
	return s.ExpelAbove(rng, root, devices, 0, now)
}

// ExpelAbove is like Expel, but skips to a generation above lost. Errors: those of Expel.
func (s *State) ExpelAbove(rng io.Reader, root *Root, devices []ident.DeviceID, lost ident.Generation,
	now time.Time) (*Change, *MailboxKey, error) {
	const op = "expel device"
	switch {
	case root.ID() != s.account:
		return nil, nil, fault.New(fault.Denied, op, "the phrase belongs to another account")
	case s.gen == nil || s.revoked:
		return nil, nil, fault.New(fault.Denied, op, "this device is not part of the account")
	case s.chain.G() != s.gen.g:
		return nil, nil, fault.New(fault.Stale, op, "generation %d is known, have %d", s.chain.G(), s.gen.g)
	}
	key, vault := root.MailboxKey(s.cluster), root.vaultKey()
	prev := s.chain.Head()
	plan := changePlan{
		kind: CertRecover, g: max(prev.G, lost) + 1, prev: prev, ask: &s.gen.ask, root: root,
		change: envelope.Recover, signer: key.Public(), vaultPK: vault.public(), vault: s.vault, tombs: s.tombs,
	}
	c, err := s.rotate(rng, plan, Rotation{Remove: devices}, now)
	return c, key, err
}

// rotate completes the plan with the device list and the data key, and builds the batch.
func (s *State) rotate(rng io.Reader, plan changePlan, r Rotation, now time.Time) (*Change, error) {
	if err := s.rotateDevices(&plan, r, now); err != nil {
		return nil, err
	}
	if removes := len(r.Remove)+len(r.Silent) > 0; removes || r.Renew {
		if err := s.addDataKey(rng, &plan, !removes); err != nil {
			return nil, err
		}
	}
	return s.build(rng, plan, now)
}

// rotateDevices lists the devices of the next group, each with the key that opens it and the one that opens
// the next.
func (s *State) rotateDevices(plan *changePlan, r Rotation, now time.Time) error {
	const op = "rotate generation"
	for i, id := range slices.Concat(r.Remove, r.Silent) {
		reason := TombRevoked
		if i >= len(r.Remove) {
			reason = TombSilent
		}
		if id == s.device {
			return fault.New(fault.Invalid, op, "a device cannot remove itself")
		}
		if !slices.ContainsFunc(s.devices, func(d Device) bool { return d.ID == id }) {
			return fault.New(fault.NotFound, op, "device %s is not in the group", id)
		}
		t := Tombstone{ID: id, At: unixms.Of(now), By: s.device, Reason: reason}
		if plan.root != nil {
			t.By = ident.DeviceID{}
		}
		plan.tombs = addTomb(plan.tombs, t)
	}
	for id, label := range r.Rename {
		if err := checkLabel(label); err != nil {
			return err
		}
		if !s.has(id) || slices.Contains(r.Remove, id) {
			return fault.New(fault.NotFound, op, "device %s is not in the group", id)
		}
	}
	for _, d := range s.devices {
		if slices.Contains(r.Remove, d.ID) || slices.Contains(r.Silent, d.ID) {
			continue
		}
		d.box = d.next
		if i := slices.IndexFunc(s.news, func(a announcement) bool { return a.device == d.ID }); i >= 0 {
			d.next = s.news[i].box
		}
		if d.ID == s.device {
			d.box, d.next, d.LastSeen = s.box.public(), s.after.public(), Day(now)
		}
		if label, ok := r.Rename[d.ID]; ok {
			d.Label = label
		}
		plan.devices = append(plan.devices, d)
	}
	add := slices.Clone(r.Add)
	for _, o := range r.Invite {
		add = append(add, o.joining(s.mailbox))
	}
	for _, l := range add {
		if l.Mailbox != s.mailbox {
			return fault.New(fault.Invalid, op, "the request of device %s is for another mailbox", l.Device)
		}
		if slices.ContainsFunc(plan.devices, func(d Device) bool { return d.ID == l.Device }) ||
			slices.ContainsFunc(plan.tombs, func(t Tombstone) bool { return t.ID == l.Device }) {
			return fault.New(fault.Exists, op, "device %s is or was in the group", l.Device)
		}
		plan.devices = append(plan.devices, Device{
			ID: l.Device, Label: l.Label, AddedAt: unixms.Of(now), LastSeen: Day(now), sign: l.sign,
			box: l.box, next: l.next,
		})
	}
	if len(plan.devices) > MaxDevices {
		return fault.New(fault.Limited, op, "%d devices, want at most %d", len(plan.devices), MaxDevices)
	}
	return nil
}

func addTomb(tombs []Tombstone, t Tombstone) []Tombstone {
	out := append([]Tombstone{t}, tombs...)
	return out[:min(len(out), maxTombstones)]
}

// build generates GS_g and builds the batch.
func (s *State) build(rng io.Reader, plan changePlan, now time.Time) (*Change, error) {
	gs, err := newSecret(rng)
	if err != nil {
		return nil, err
	}
	defer gs.wipe()
	created := unixms.Of(now)
	var prevHash [32]byte
	if plan.kind == CertRecover {
		prevHash = unknownPrev
	}
	if plan.prev != nil {
		prevHash = plan.prev.Hash()
		if plan.prev.Created <= created.Add(maxSkew) { // a later date would prolong a removed device's power
			created = max(created, plan.prev.Created)
		}
	}
	gen := expand(gs.b, s.account, plan.g, uint32(created/dayMS))
	cert, err := newCert(Cert{
		Kind: plan.kind, Account: s.account, G: plan.g, Prev: prevHash,
		Ask: gen.ask.public(), Sx: gen.sx.public(), Auth: gen.auth.Public(), Created: created,
	}, plan.ask, plan.root)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(plan.devices, func(a, b Device) int { return slices.Compare(a.ID[:], b.ID[:]) })
	group, err := sealGroup(rng, &groupPayload{
		account: s.account, g: plan.g, author: s.device, gs: gs, vaultPK: plan.vaultPK, vault: plan.vault,
		devices: plan.devices, tombs: plan.tombs,
	})
	if err != nil {
		return nil, err
	}
	ops, err := s.changeOps(rng, &plan, cert, &gen, group)
	if err != nil {
		return nil, err
	}
	req := &envelope.Request{Mailbox: s.mailbox, Authority: plan.signer, Mode: envelope.All, Ops: ops}
	if n := len(req.Encode()); n > envelope.MaxClientBatch {
		return nil, fault.New(fault.Internal, "build generation", "batch of %d bytes, want at most %d", n,
			envelope.MaxClientBatch)
	}
	return &Change{G: plan.g, Request: req, Group: group}, nil
}

func (s *State) changeOps(rng io.Reader, plan *changePlan, cert *Cert, gen *generation,
	group []byte) ([]envelope.Op, error) {
	head := s.head
	body, err := wrapRecord(rng, s.account, envelope.Certs, [envelope.KeySize]byte{}, cert.raw)
	if err != nil {
		return nil, err
	}
	ops := []envelope.Op{
		envelope.Store{Namespace: envelope.Certs, IfHead: &head, Admission: plan.admit, Body: body},
		envelope.SetAuthority{Change: plan.change, Key: cert.Auth},
		envelope.Store{Namespace: envelope.Devices, Key: GroupKey(plan.g), Body: group},
	}
	if plan.newVault {
		wrap, err := wrapVaultKey(s.account, plan.vaultPK, &plan.vault[0])
		if err != nil {
			return nil, err
		}
		ops = append(ops, envelope.Store{Namespace: envelope.Vault, Key: WrapKey(plan.g), Body: wrap})
	}
	records, err := firstRecordOps(rng, gen, cert, 0, FirstRecords)
	return append(ops, records...), err
}

// firstRecordOps returns the operations that store the records of a new generation's days from one offset up to another.
func firstRecordOps(rng io.Reader, gen *generation, cert *Cert, from, to int) (ops []envelope.Op, err error) {
	for i := from; i < to; i++ {
		day := cert.Day() + uint32(i)
		seed, _ := gen.ck.seedOf(day)
		op, err := recordOp(rng, gen, cert, day, expandDay(seed), cert.Created)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// recordOp returns the operation that stores a day's record until a day after its validity ends.
func recordOp(rng io.Reader, gen *generation, cert *Cert, day uint32, keys *dayKeys,
	nowMS unixms.Time) (envelope.Store, error) {
	r, err := newRecord(gen, cert, day, keys)
	if err != nil {
		return envelope.Store{}, err
	}
	body, err := wrapRecord(rng, cert.Account, envelope.Days, DayKey(day), r.raw)
	if err != nil {
		return envelope.Store{}, err
	}
	ttl := (validTo(day) + dayMS - nowMS) / 1000
	return envelope.Store{Namespace: envelope.Days, Key: DayKey(day), TTL: uint32(ttl), Body: body}, nil
}

// Publish builds the batch that publishes the records of days, except those before the generation; it is nil if
// none is left. Each store is conditional on the certificate log, so a superseded generation publishes
// nothing. Errors: Stale (a newer generation is known, or this device is not part of the account), Invalid (the
// clock is far off), Internal (rng failed).
func (s *State) Publish(rng io.Reader, days []uint32, now time.Time) (*envelope.Request, error) {
	if s.gen == nil || s.revoked || s.chain.G() != s.gen.g {
		return nil, fault.New(fault.Stale, "publish day records",
			"this device is not at the newest generation")
	}
	req := &envelope.Request{Mailbox: s.mailbox, Authority: s.gen.auth.Public(), Mode: envelope.All}
	cert := s.chain.Head()
	for _, day := range days {
		if day < cert.Day() {
			continue
		}
		keys, ok := s.dayKeys(DayVersion{s.gen.g, day})
		if !ok {
			return nil, fault.New(fault.Invalid, "publish day records",
				"day %d is out of range: check the clock", day)
		}
		op, err := recordOp(rng, s.gen, cert, day, keys, unixms.Of(now))
		if err != nil {
			return nil, err
		}
		head := s.head
		op.IfCerts = &head
		req.Ops = append(req.Ops, op)
	}
	if len(req.Ops) == 0 {
		return nil, nil
	}
	return req, nil
}

// wrapVaultKey seals a data key to the phrase: docs/internals/formats/accounts.md, section 5.8.
func wrapVaultKey(id ident.AccountID, vaultPK []byte, k *vaultKey) ([]byte, error) {
	sealed, err := boxSeal(vaultPK, groupContext(labelVaultWrap, id, k.gen), k.key.b[:])
	if err != nil {
		return nil, err
	}
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddUint32(uint32(k.gen))
	b.AddBytes(sealed)
	return b.BytesOrPanic(), nil
}

// LearnVault opens the wrap of an older data key (namespace vault, WrapKey) with the phrase after a recovery, so
// that documents under that key can be read and rewritten. Errors: Corrupt (malformed, or of another phrase).
func (s *State) LearnVault(root *Root, wrap []byte) error {
	p := cryptobyte.String(wrap)
	var version uint8
	var k vaultKey
	if !p.ReadUint8(&version) || version != formatVersion || !p.ReadUint32((*uint32)(&k.gen)) ||
		len(p) != slotSize || isMask(k) {
		return fault.New(fault.Corrupt, "open vault wrap", "malformed")
	}
	vault := root.vaultKey()
	b, err := vault.open(groupContext(labelVaultWrap, s.account, k.gen), p)
	if err != nil || len(b) != 32 {
		return fault.New(fault.Corrupt, "open vault wrap", "cannot be decrypted with this phrase")
	}
	copy(k.key.b[:], b)
	s.vault = mergeVaultKeys(s.vault, []vaultKey{k})
	return nil
}
