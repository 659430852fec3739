package account

import (
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// State is the secret state of one device of one account. It is not safe for concurrent use.
type State struct {
	private.Redacted
	account ident.AccountID
	cluster ident.ClusterID
	mailbox ident.MailboxID

	device  ident.DeviceID
	label   string
	askedAt unixms.Time // when the device was created; part of a link request
	nonce   [16]byte    // of the link request
	sign    deviceKey
	box     boxKey // opens the next device group
	after   boxKey // announced: opens the group after that

	gen     *generation // nil: not part of the account yet
	seeds   []daySeed   // days that their chains have passed
	days    map[DayVersion]*dayKeys
	came    *introduction // cached from the last message with one: the next often repeats it
	vaultPK []byte
	vault   []vaultKey // newest first
	devices []Device
	tombs   []Tombstone
	news    []announcement // the other devices' announcements in this generation

	log      []LoggedCert     // the account's certificates, including those that a recovery replaced
	head     envelope.Seq     // sequence number of the newest entry of the certs namespace
	chain    *Chain           // nil before the first certificate
	seen     ident.Generation // the newest generation whose group was processed
	firstSeq envelope.Seq
	revoked  bool
	pending  *Pending
}

type announcement struct {
	device ident.DeviceID
	box    []byte
}

// NewDevice makes a device that is not yet part of the account. Errors: NotFound (no account can have that
// ID), Invalid (the label), Internal (rng failed).
func NewDevice(rng io.Reader, id ident.AccountID, cluster ident.ClusterID, label string,
	now time.Time) (*State, error) {
	mailbox, err := MailboxOf(id, cluster)
	if err != nil {
		return nil, err
	}
	if err := checkLabel(label); err != nil {
		return nil, err
	}
	s := &State{account: id, cluster: cluster, mailbox: mailbox, label: label, askedAt: unixms.Of(now)}
	var keys [3]secret
	for i := range keys {
		if keys[i], err = newSecret(rng); err != nil {
			return nil, err
		}
	}
	if err := readRandom(rng, s.device[:]); err != nil {
		return nil, fault.Wrap(fault.Internal, "generate a device ID", err)
	}
	if err := readRandom(rng, s.nonce[:]); err != nil {
		return nil, fault.Wrap(fault.Internal, "draw a nonce", err)
	}
	s.sign = deviceKey{newSignKey(keys[0].b)}
	s.box, s.after = newBoxKey(keys[1].b), newBoxKey(keys[2].b)
	return s, nil
}

// Account, Cluster, Mailbox, Device and Label identify the owner of the state.

func (s *State) Account() ident.AccountID { return s.account }
func (s *State) Cluster() ident.ClusterID { return s.cluster }
func (s *State) Mailbox() ident.MailboxID { return s.mailbox }
func (s *State) Device() ident.DeviceID   { return s.device }
func (s *State) Label() string            { return s.label }

// G returns the device's current generation, or 0 if it is not part of the account yet.
func (s *State) G() ident.Generation {
	if s.gen == nil {
		return 0
	}
	return s.gen.g
}

// Revoked reports whether a known generation excludes this device.
func (s *State) Revoked() bool { return s.revoked }

// Devices returns the devices of the account's current generation, sorted by ID.
func (s *State) Devices() []Device { return slices.Clone(s.devices) }

// Tombstones returns the devices that were removed, newest first.
func (s *State) Tombstones() []Tombstone { return slices.Clone(s.tombs) }

// Chain returns the account's certificate chain, or false before the first LearnCerts.
func (s *State) Chain() (*Chain, bool) { return s.chain, s.chain != nil }

// CertsHead returns the last read sequence number of the newest entry in the certs namespace, on which stores
// there are conditional. It may exceed LastCert, and may decrease.
func (s *State) CertsHead() envelope.Seq { return s.head }

// LastCert returns the sequence number of the newest verified certificate. It never decreases. The log is read
// from there on.
func (s *State) LastCert() envelope.Seq {
	if len(s.log) == 0 {
		return 0
	}
	return s.log[len(s.log)-1].Seq
}

// FirstSeq returns the sequence number of the first certificate that this device adopted. Earlier mail is not
// for this device.
func (s *State) FirstSeq() envelope.Seq { return s.firstSeq }

// Cert returns the certificate of the device's current generation, or false before the first adoption. An
// excluded device keeps its last one.
func (s *State) Cert() (*Cert, bool) {
	if s.gen == nil {
		return nil, false
	}
	for _, l := range s.log {
		if l.Cert.G == s.gen.g && s.gen.matches(l.Cert) {
			return l.Cert, true
		}
	}
	return nil, false
}

// Authority returns the key that signs requests; false before the first adoption.
func (s *State) Authority() (*AuthorityKey, bool) {
	if s.gen == nil {
		return nil, false
	}
	return &s.gen.auth, true
}

// Pending returns the batch to store first, if there is one.
func (s *State) Pending() (*Pending, bool) { return s.pending, s.pending != nil }

// LearnCerts applies the envelopes of the account's certs namespace. envs must hold all those after LastCert, in
// order; known ones are skipped. It returns the resulting events, or none if the device is learning the log for
// the first time.
func (s *State) LearnCerts(envs []envelope.Envelope) []Event {
	var events []Event
	first := s.chain == nil
	s.head = s.LastCert()
	for _, e := range envs {
		if e.Namespace != envelope.Certs || e.Seq <= s.head {
			continue
		}
		s.head = e.Seq
		for _, l := range OpenCerts(s.account, []envelope.Envelope{e}) {
			chain, ok := s.chain.follow(l.Cert)
			if !ok {
				continue
			}
			s.chain, s.log = chain, append(s.log, l)
			if !first {
				events = append(events, eventsOf([]*Cert{l.Cert})...)
			}
		}
	}
	return events
}

// Next returns the generation whose DeviceGroup (namespace devices, key GroupKey(g)) the device has to Adopt
// next; false if it is up to date, or revoked.
func (s *State) Next() (g ident.Generation, ok bool) {
	l, ok := s.nextCert()
	if !ok {
		return 0, false
	}
	return l.Cert.G, true
}

func (s *State) nextCert() (l LoggedCert, ok bool) {
	if s.revoked && s.pending == nil {
		return l, false
	}
	for _, l := range s.log {
		if l.Cert.G > s.seen {
			return l, true
		}
	}
	return l, false
}

// Fits reports whether body is the device group of generation g and has a slot for this device. Creating one
// requires the generation's secret.
func (s *State) Fits(g ident.Generation, body []byte) bool {
	for _, l := range s.log {
		if l.Cert.G != g {
			continue
		}
		p, _, err := openGroup(s.account, g, body, []*boxKey{&s.box})
		if err != nil {
			return false
		}
		gen := expand(p.gs.b, s.account, g, l.Cert.Day())
		p.gs.wipe()
		if gen.matches(l.Cert) {
			return true
		}
	}
	return false
}

// Adoption describes the changes made by adopting a generation.
type Adoption struct {
	G        ident.Generation
	By       ident.DeviceID // the device that made the generation
	Added    []Device
	Removed  []ident.DeviceID
	Renamed  bool // a device has a new label
	Announce bool // there are other devices: store the blob from Announcement
}

// Adopt joins generation Next, given the body of its DeviceGroup's envelope. In one step it derives the previous
// generation's seeds through the day after the change, erases that generation's keys and the key that opened the
// group, and installs the next ones. The caller must write the state to disk before anything else.
//
// Errors: Denied (no slot opens: a member device is thereby revoked, and one that awaits approval continues with
// the following generation), Corrupt (the group does not match its certificate; see PassOver), Exists (a copy of
// this device has taken its place), NotFound (nothing to adopt).
func (s *State) Adopt(rng io.Reader, body []byte) (*Adoption, error) {
	l, ok := s.nextCert()
	if !ok {
		return nil, fault.New(fault.NotFound, "adopt generation", "no generation is newer than %d", s.seen)
	}
	g := l.Cert.G
	if err := s.catchUpBoxKeys(rng, g, body); err != nil {
		return nil, err
	}
	p, _, err := openGroup(s.account, g, body, []*boxKey{&s.box})
	if fault.KindOf(err) == fault.Denied {
		s.PassOver(g)
	}
	if err != nil {
		return nil, err
	}
	gen := expand(p.gs.b, s.account, g, l.Cert.Day())
	p.gs.wipe()
	if !gen.matches(l.Cert) {
		return nil, fault.New(fault.Corrupt, "adopt generation",
			"the keys of device group %d are not those of its certificate", g)
	}
	if err := s.takeBoxKeys(rng, p); err != nil {
		return nil, err
	}
	s.closeGeneration(l.day())
	a := s.adoptionOf(g, p)
	s.gen, s.seen = &gen, g
	s.takeVault(l.Cert, p)
	s.keepLastSeen(p.devices)
	s.devices, s.tombs, s.news = p.devices, p.tombs, nil
	if s.firstSeq == 0 {
		s.firstSeq = l.Seq
	}
	s.pending, s.revoked = nil, false
	return a, nil
}

// PassOver records that generation g has no device group with a slot for this device, which revokes a member
// device. A device that starts a generation with an invalid or missing group thus excludes all others.
func (s *State) PassOver(g ident.Generation) { s.seen, s.revoked = g, s.gen != nil }

// Skip passes over generation g, whose device group has expired, if a later one follows. It reports whether it did.
func (s *State) Skip(g ident.Generation) bool {
	if next, ok := s.Next(); !ok || next != g || s.chain.G() <= g {
		return false
	}
	s.seen = g
	return true
}

// catchUpBoxKeys moves on to the announced key if a skipped generation has made it the current one. A mailbox
// that was created again by a recover lacks even the certificates of such generations.
func (s *State) catchUpBoxKeys(rng io.Reader, g ident.Generation, body []byte) error {
	if s.gen == nil || s.revoked || g == s.gen.g+1 {
		return nil
	}
	p, _, err := openGroup(s.account, g, body, []*boxKey{&s.after})
	if err != nil {
		return nil //nolint:nilerr // Adopt tries the current key
	}
	p.gs.wipe()
	fresh, err := newSecret(rng)
	if err != nil {
		return err
	}
	s.box, s.after = s.after, newBoxKey(fresh.b)
	return nil
}

// keepLastSeen raises each LastSeen in devices to this device's value, if that is later than the author's.
func (s *State) keepLastSeen(devices []Device) {
	for i := range devices {
		if j := slices.IndexFunc(s.devices, func(d Device) bool { return d.ID == devices[i].ID }); j >= 0 {
			devices[i].LastSeen = max(devices[i].LastSeen, s.devices[j].LastSeen)
		}
	}
}

// takeBoxKeys checks this device's entry in a group and switches to the key that it names for the next one.
func (s *State) takeBoxKeys(rng io.Reader, p *groupPayload) error {
	bad := func(why string) error {
		return fault.New(fault.Corrupt, "adopt generation", "device group %d: %s", p.g, why)
	}
	d, ok := p.device(s.device)
	if !ok || d.sign != s.sign.public() || string(d.box) != string(s.box.public()) {
		return bad("this device's entry is missing or has other keys")
	}
	switch string(d.next) {
	case string(s.box.public()): // no announcement had arrived: both keys stay
	case string(s.after.public()):
		fresh, err := newSecret(rng)
		if err != nil {
			return err
		}
		s.box, s.after = s.after, newBoxKey(fresh.b)
	default:
		return fault.New(fault.Exists, "adopt generation",
			"device group %d: another copy of this device has announced its next key", p.g)
	}
	s.label = d.Label
	return nil
}

// closeGeneration erases the current generation, except for the seeds through the day after the change.
func (s *State) closeGeneration(changeDay uint32) {
	if s.gen == nil {
		return
	}
	g := s.gen.g
	s.advanceTo(changeDay + 1)
	s.seeds = slices.DeleteFunc(s.seeds, func(d daySeed) bool {
		return d.version.G == g && d.version.Day > changeDay+1
	})
	clear(s.days)
	s.gen.ck.key.wipe()
	for i := range s.gen.raw {
		s.gen.raw[i].wipe()
	}
	s.gen.ask.wipe()
	s.gen.auth.wipe()
	s.gen = nil
}

func diffDevices(old, now []Device) (added []Device, removed []ident.DeviceID) {
	has := func(in []Device, id ident.DeviceID) bool {
		return slices.ContainsFunc(in, func(d Device) bool { return d.ID == id })
	}
	for _, d := range now {
		if !has(old, d.ID) {
			added = append(added, d)
		}
	}
	for _, d := range old {
		if !has(now, d.ID) {
			removed = append(removed, d.ID)
		}
	}
	return added, removed
}

// Began reports whether the certificate that c stores is part of the log.
func (s *State) Began(c *Change) bool {
	store, ok := c.Request.Ops[0].(envelope.Store)
	if !ok {
		return false
	}
	certs := OpenCerts(s.account, []envelope.Envelope{{Namespace: envelope.Certs, Key: store.Key,
		Body: store.Body}})
	return len(certs) == 1 && slices.ContainsFunc(s.log, func(l LoggedCert) bool {
		return l.Cert.Hash() == certs[0].Cert.Hash()
	})
}
