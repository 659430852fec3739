package statemachine

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// SignedFor is how long after its signature a request may be proposed, in milliseconds. The receiving replica
// is stricter (60 s); this bound stops a replica that replays old requests. It applies to the leader's
// timestamp, which followers have checked, and not to the swarm's clock, which may have run ahead.
const SignedFor = 10 * 60_000

// signer is the role of the key that signed a request.
type signer uint8

const (
	nobody     signer = iota // unsigned
	authority                // the mailbox's current authority
	mailboxKey               // the blinded root key, in a request with genesis or recover
	replaced                 // superseded by the last recover, which it may contest
	superseded               // a former authority or former group key
	reader                   // a group's current read key
	oldReader                // a group's read key of an earlier generation
	writer                   // a group's current write key
	moderator                // a group's current mod key
	delegate                 // a key with a capability
	contact                  // an access key of an account's mailbox
	stranger                 // a key that an account's mailbox does not know
)

// party is the signer of a request. key is set for a delegate and a former authority, and cap for a delegate.
type party struct {
	who signer
	key [32]byte
	cap capability
}

// purpose is the use to which a request puts its key.
type purpose uint8

const (
	ordinary         purpose = iota
	genesisOrRecover         // the only uses of the mailbox key
	claim                    // of a username; see envelope.Request.Claim
	repair                   // of a group, whose mailbox may not know the key yet
)

// purposeOf returns the purpose of the key that signs r. change is r's change of authority, or nil.
func purposeOf(r *envelope.Request, change *envelope.SetAuthority) purpose {
	if _, ok := r.Claim(); ok {
		return claim
	}
	if _, ok := r.Ops[0].(envelope.Repair); ok && len(r.Ops) == 1 {
		return repair
	}
	if change != nil && change.Change != envelope.Rotate {
		return genesisOrRecover
	}
	return ordinary
}

// authenticate verifies the signature and returns the signer.
func (v *View) authenticate(id ident.MailboxID, box *mailbox, in *Ingress, label string, key [32]byte,
	use purpose) (party, *fault.Error) {
	if key == [32]byte{} {
		return party{}, nil
	}
	p, err := v.identify(id, box, key, use)
	if err != nil {
		return party{}, err
	}
	if !in.verified && !in.Signed.Verify(label, key, in.Node, in.Tag) {
		return party{}, errSignature()
	}
	return p, nil
}

// identify returns the role of key in the mailbox. It verifies no signature.
func (v *View) identify(id ident.MailboxID, box *mailbox, key [32]byte, use purpose) (party, *fault.Error) {
	refuse := func(format string, args ...any) (party, *fault.Error) {
		return party{}, fault.New(fault.Denied, "authenticate request", format, args...)
	}
	switch {
	case use == repair:
		return party{who: stranger}, nil
	case ident.MailboxID(key) == id && use == ordinary:
		return refuse("the mailbox key signs genesis and recover, nothing else")
	case ident.MailboxID(key) == id, use == claim:
		return party{who: mailboxKey}, nil
	case box == nil:
		return party{}, noMailbox()
	case key == box.authority:
		return party{who: authority}, nil
	case key == box.replaced:
		return party{who: replaced, key: key}, nil
	case v.r.Get(TablePast, pastKey(box.owner, key)) != nil:
		return party{who: superseded, key: key}, nil
	case box.group == nil && v.inVersion1:
		return refuse("the key is not an authority of this mailbox")
	case box.group == nil && v.isAccessKey(box, key):
		return party{who: contact}, nil
	case box.group == nil:
		return party{who: stranger}, nil // possibly a former access key, which grants nothing
	}
	k, ok := v.groupKey(box.owner, key)
	switch g := box.group; {
	case !ok:
		return refuse("the key does not belong to this group")
	case k.use == useRead && key == g.read:
		return party{who: reader}, nil
	case k.use == useRead:
		return party{who: oldReader}, nil
	case k.use == useWrite && key == g.write:
		return party{who: writer}, nil
	case k.use == useMod && key == g.mod:
		return party{who: moderator}, nil
	case k.use == useDelegate && !k.cap.isRevoked(g) && k.cap.expired(v.now):
		return refuse("the capability has expired")
	case k.use == useDelegate && !k.cap.isRevoked(g):
		return party{who: delegate, key: key, cap: k.cap}, nil
	}
	return party{who: superseded}, nil
}

// isAccessKey reports whether key is an access key of an account's mailbox.
func (v *View) isAccessKey(box *mailbox, key [32]byte) bool {
	seq := v.keyed(box.owner, envelope.Access, envelope.AccessEntry(key))
	if seq == 0 {
		return false
	}
	e, ok := v.mail(box.owner, envelope.Access, seq)
	return ok && !v.expired(e.expiry) && [32]byte(e.body) == key
}

func noMailbox() *fault.Error {
	return fault.New(fault.NotFound, "open mailbox", "there is no such mailbox")
}

// may returns nil if p is in the set allowed. It does not consult a delegate's capability; see mayIn.
func may(p party, allowed envelope.Who, box *mailbox) *fault.Error {
	ok := false
	switch p.who {
	case nobody, superseded, replaced, contact, stranger:
		ok = allowed&envelope.Anyone != 0 || p.who == replaced && allowed&envelope.Replaced != 0
	case authority:
		ok = allowed&(envelope.Anyone|envelope.Authority|envelope.AdminKey) != 0
	case mailboxKey:
		ok = allowed&envelope.MailboxKey != 0
	case reader:
		ok = allowed&(envelope.ReadKey|envelope.NewestRead) != 0
	case oldReader:
		ok = allowed&envelope.ReadKey != 0
	case writer:
		ok = allowed&envelope.WriteKey != 0
	}
	switch {
	case ok:
		return nil
	case p.who == nobody:
		return fault.New(fault.Unauthenticated, "authorize operation", "a signature is required")
	case p.who == superseded || p.who == replaced || p.who == oldReader:
		return stale(box.certsHead(), "the key is superseded")
	case p.who == stranger:
		return fault.New(fault.Denied, "authorize operation", "the key is not an authority of this mailbox")
	}
	return fault.New(fault.Denied, "authorize operation", "this key may not do that here")
}

// mayIn returns nil if p is in the set allowed for ns or has a capability for it. It returns Denied if this
// kind of mailbox has no such namespace.
func mayIn(p party, ns envelope.Namespace, allowed envelope.Who, right envelope.Rights,
	box *mailbox) *fault.Error {
	if !box.serves(ns) {
		return fault.New(fault.Denied, "authorize operation", "a mailbox of this kind has no namespace %d",
			ns)
	}
	if p.who == delegate && p.cap.grants(right, ns) {
		return nil
	}
	return may(p, allowed, box)
}

func stale[N ~uint64](head N, format string, args ...any) *fault.Error {
	e := fault.New(fault.Stale, "check condition", format, args...)
	e.Head = uint64(head)
	return e
}

// run is the state of one request during its execution.
type run struct {
	*View
	m          *Machine // nil: a read outside of the log
	id         ident.MailboxID
	box        *mailbox // nil: no such mailbox
	party               // the signer
	fresh      bool     // box was made by this request, and has no authority yet
	born       bool     // box was made by this request
	genesisKey [32]byte // born: the authority that the genesis names
	certsSeen  bool     // the request's certificate is in the log already: this is a retry
	whole      bool     // mode all
	readOnly   bool
	repairs    *repairRun               // set if the stores are those of a Repair, which has checked its signer
	change     envelope.AuthorityChange // the request's change to an account's authority; 0: none
	wrapped    bool                     // the change has stored its wrap in the vault
	appended   appended                 // the previous operation's effect on the log
	dirty      bool                     // box changed
	space      int                      // bytes left for envelopes in the response
	events     []Event
}

// appended is the effect of a store on a group's log.
type appended uint8

const (
	nothing  appended = iota
	repeated          // the commit already existed
	added
)

// request applies a client's request: atomically in mode all, operation by operation in mode each.
func (m *Machine) request(c *Request) Result {
	r, err := envelope.DecodeRequest(c.Signed.Bytes)
	if err != nil {
		return m.refuse(nil, err.(*fault.Error))
	}
	change, err := r.AuthorityChange()
	if err != nil {
		return m.refuse(nil, err.(*fault.Error))
	}
	if err := m.owns(r.Mailbox); err != nil {
		return m.refuse(nil, err)
	}
	box := m.mailbox(r.Mailbox)
	p, ferr := m.authenticate(r.Mailbox, box, &c.Ingress, envelope.LabelRequest, r.Authority,
		purposeOf(r, change))
	if ferr == nil && c.Replay {
		ferr = m.shortenForReplay(r, &c.Ingress)
	} else if ferr == nil && p.who != nobody && c.Signed.TimeMS < m.now-SignedFor {
		ferr = fault.New(fault.Unauthenticated, "authenticate request",
			"signed %d s before it was proposed, want at most %d", (m.now-c.Signed.TimeMS)/1000,
			SignedFor/1000)
	}
	if ferr == nil && change != nil && change.Permit != nil {
		p, ferr = party{who: mailboxKey}, checkPermit(r, change.Permit, box)
	}
	if ferr == nil {
		ferr = m.config.CheckProtocol(r)
	}
	if ferr != nil {
		return m.refuse(box, ferr)
	}
	if p.who != nobody && purposeOf(r, change) == repair {
		return m.repairRequest(r, r.Ops[0].(envelope.Repair))
	}
	x := &run{View: &m.View, m: m, id: r.Mailbox, box: box, party: p, space: envelope.MaxPage}
	// One operation checks everything before it writes; several, or a genesis, may have to be undone.
	m.tx.keep = len(r.Ops) > 1 || change != nil
	defer func() { m.tx.keep, m.tx.undo = false, m.tx.undo[:0] }()
	if ferr := x.prepare(r, change); ferr != nil {
		return Result{Response: m.finish(envelope.Refuse(ferr), box, p)}
	}
	resp, ok := x.perform(r)
	if !ok {
		m.tx.rollback(0)
		return Result{Response: m.finish(resp, m.mailbox(r.Mailbox), p)}
	}
	x.end()
	return Result{Response: m.finish(resp, x.box, p), Events: x.events}
}

// prepare creates the mailbox for a genesis and detects whether a change of authority is a retry.
func (x *run) prepare(r *envelope.Request, change *envelope.SetAuthority) *fault.Error {
	if change == nil {
		return nil
	}
	if x.box == nil {
		if change.Change != envelope.Genesis && change.Permit == nil {
			return noMailbox()
		}
		if x.who != mailboxKey {
			return fault.New(fault.Unauthenticated, "authorize operation",
				"genesis is signed by the mailbox key")
		}
		if err := x.admitGenesis(r); err != nil {
			return err
		}
		x.create(change)
		if _, ok := r.Claim(); ok {
			x.box.setHead(head{ns: envelope.Name})
		}
		return nil
	}
	if x.box.group != nil && change.Change != envelope.Genesis {
		return fault.New(fault.Denied, "authorize operation",
			"commits change the authority of a group, nothing else")
	}
	if !x.inVersion1 {
		x.change = change.Change
	}
	for _, op := range r.Ops {
		if st, ok := op.(envelope.Store); ok && (st.Namespace == envelope.Certs ||
			st.Namespace == envelope.GroupLog) {
			d, ok := x.dup(x.box.owner, short(envelope.HashOf(x.id, st.Namespace, st.Key, st.Body)))
			x.certsSeen = x.certsSeen || ok && !x.expired(d.until)
		}
	}
	return nil
}

// perform runs the operations. If it returns false, the caller must roll them all back.
func (x *run) perform(r *envelope.Request) (*envelope.Response, bool) {
	x.whole, x.readOnly = r.Mode == envelope.All, r.ReadOnly()
	resp := &envelope.Response{Failed: -1}
	for i, op := range r.Ops {
		var saved mailbox
		var mark int
		separate := r.Mode == envelope.Each && len(r.Ops) > 1 && x.m != nil
		if separate && x.box != nil {
			saved, mark = x.box.clone(), len(x.m.tx.undo)
		}
		res, err := x.op(op)
		if err != nil && r.Mode == envelope.All {
			return &envelope.Response{Failed: i, Results: []envelope.Result{{Err: err}}}, false
		}
		if err != nil {
			res = envelope.Result{Err: err}
			if separate && x.box != nil {
				x.m.tx.rollback(mark)
				*x.box = saved
			}
		}
		resp.Results = append(resp.Results, res)
	}
	return resp, true
}

func (x *run) op(op envelope.Op) (envelope.Result, *fault.Error) {
	before := x.appended
	x.appended = nothing
	if err := envelope.CheckOp(op); err != nil {
		return envelope.Result{}, err
	}
	if _, ok := op.(envelope.Info); !ok && x.box == nil {
		return envelope.Result{}, noMailbox()
	}
	switch op := op.(type) {
	case envelope.Fetched:
		return x.registration(op.Key)
	case envelope.TestPush:
		return x.registration(op.Key)
	case envelope.Retrieve:
		return x.retrieve(op)
	case envelope.RetrieveKey:
		return x.retrieveKey(op)
	case envelope.Info:
		return x.info(), nil
	case envelope.Digest:
		return x.digest(op)
	case envelope.Has:
		return x.has(op)
	}
	if x.m == nil {
		return envelope.Result{}, fault.New(fault.Invalid, "read mailbox", "operation %T changes the mailbox",
			op)
	}
	switch op := op.(type) {
	case envelope.Store:
		return x.store(op)
	case envelope.Delete:
		return x.delete(op)
	case envelope.DeleteBefore:
		return x.deleteBefore(op)
	case envelope.SetAuthority:
		return x.setAuthority(op)
	case envelope.Delegate:
		return x.delegate(op, before)
	case envelope.Revoke:
		return x.revoke(op)
	case envelope.RevokeKeys:
		return x.revokeKeys(op)
	case envelope.Regrant:
		return x.regrant(op)
	case envelope.Repair:
		return envelope.Result{}, refuseRepair(fault.Invalid, "want a signed request without other operations")
	}
	return envelope.Result{}, fault.New(fault.Internal, "apply operation", "%T has no code", op)
}

// end saves the mailbox row and drops the mailbox if it is spent.
func (x *run) end() {
	if !x.dirty {
		return
	}
	byOwner := x.who == authority || x.who == mailboxKey
	byWriter := x.who == writer || x.who == delegate
	if byOwner || (byWriter && x.protocol5()) {
		x.box.signedAt = x.begin()
	}
	x.m.save(x.box)
	if x.m.spent(x.box) {
		x.events = append(x.events, x.m.drop(x.box))
		x.box = nil
	}
}

func (v *View) refuse(box *mailbox, err *fault.Error) Result {
	return Result{Response: v.finish(envelope.Refuse(err), box, party{})}
}

func (v *View) finish(resp *envelope.Response, box *mailbox, p party) *envelope.Response {
	resp.Clock = v.now
	if box != nil && (box.group == nil || p.insider(box)) { // anyone may read an account's certificates
		resp.CertsHead = box.certsHead()
	}
	return resp
}
