package core

import (
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Keyring guards the device's secret state. It may be locked inside a store transaction, never the other way
// around.
type Keyring struct {
	mu     sync.Mutex
	state  *account.State
	file   *secrets.File
	copied atomic.Bool // another copy of the profile holds this device: see fence
}

// LoadKeyring reads the secrets of a device. Errors: NotFound (there are none), Corrupt.
func LoadKeyring(f *secrets.File) (*Keyring, error) {
	b, err := f.Load()
	if err != nil {
		return nil, err
	}
	s, err := account.UnmarshalState(b)
	if err != nil {
		return nil, err
	}
	return &Keyring{state: s, file: f}, nil
}

// LoadCopied reads from the store whether another copy of the profile has taken over: see Copied.
func (k *Keyring) LoadCopied(tx *store.Tx) {
	k.copied.Store(fenceRecordOf(tx, k.Device()).state == fenceLost)
}

// InUse reports whether the keys belong to an account, or are about to.
func (k *Keyring) InUse() (is bool) {
	k.Read(func(s *account.State) {
		_, pending := s.Pending()
		is = s.G() > 0 || pending
	})
	return is
}

// Read runs f, which must not change the state.
func (k *Keyring) Read(f func(*account.State)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f(k.state)
}

// Change runs f and writes the state to disk even if f fails, since memory must never be ahead of the disk.
// If the disk is full, the state is rolled back.
func (k *Keyring) Change(f func(*account.State) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	err := f(k.state)
	if werr := k.file.Replace(k.state.Marshal()); werr != nil {
		if IsDiskFull(werr) {
			if was, lerr := LoadKeyring(k.file); lerr == nil {
				k.state = was.state
			}
		}
		return werr
	}
	return err
}

// Account returns the ID of the device's account.
func (k *Keyring) Account() (id ident.AccountID) {
	k.Read(func(s *account.State) { id = s.Account() })
	return id
}

// Mailbox returns the account's mailbox.
func (k *Keyring) Mailbox() (id ident.MailboxID) {
	k.Read(func(s *account.State) { id = s.Mailbox() })
	return id
}

// Device returns the device's ID.
func (k *Keyring) Device() (id ident.DeviceID) {
	k.Read(func(s *account.State) { id = s.Device() })
	return id
}

// Summary returns the device's label, its current generation (0: none yet), and whether it was revoked.
func (k *Keyring) Summary() (label string, g ident.Generation, revoked bool) {
	k.Read(func(s *account.State) { label, g, revoked = s.Label(), s.G(), s.Revoked() })
	return label, g, revoked
}

// ManyDevices reports whether the account has other devices.
func (k *Keyring) ManyDevices() (many bool) {
	k.Read(func(s *account.State) { many = len(s.Devices()) > 1 })
	return many
}

// Authority returns the signer for the device's current generation. It fails with Denied if the device was
// revoked.
func (k *Keyring) Authority() (a Authority, err error) {
	k.Read(func(s *account.State) {
		key, ok := s.Authority()
		switch {
		case k.copied.Load():
			err = errCopied("sign request")
		case s.Revoked():
			err = errRevoked("sign request", s)
		case !ok:
			err = fault.New(fault.Denied, "sign request", "this device is not part of the account").
				Because(reason.DeviceRemoved)
		default:
			a = Authority{k: k, public: key.Public()}
		}
	})
	return a, err
}

// AuthorityOf returns the signer of a key that the state holds, even if the device was revoked.
func (k *Keyring) AuthorityOf(key account.Signer) Authority {
	return Authority{k: k, public: key.Public()}
}

// Authority signs for one generation. It takes the keyring's lock, since adopting the next generation can
// erase the key at any time.
type Authority struct {
	k      *Keyring
	public [32]byte
}

// Public returns the public key.
func (a Authority) Public() [32]byte { return a.public }

// Sign signs msg. After the generation has ended it returns a zero signature, which every node rejects.
func (a Authority) Sign(msg []byte) (sig [64]byte) {
	a.k.Read(func(s *account.State) {
		if key, ok := s.Authority(); ok && key.Public() == a.public {
			sig = key.Sign(msg)
		}
	})
	return sig
}

// CheckActive returns an error for op if this device is no longer active. Errors: Denied (it was revoked, or
// another copy of its profile is in use).
func (k *Keyring) CheckActive(op string) (err error) {
	if k.copied.Load() {
		return errCopied(op)
	}
	k.Read(func(s *account.State) {
		if s.Revoked() {
			err = errRevoked(op, s)
		}
	})
	return err
}

// Deleted reports whether the device knows that its account was deleted.
func (k *Keyring) Deleted() (deleted bool) {
	k.Read(func(s *account.State) { deleted = s.Deleted() })
	return deleted
}

func errRevoked(op string, s *account.State) error {
	if s.Deleted() {
		return fault.New(fault.Denied, op, "the account was deleted with its recovery phrase").
			Because(reason.OwnAccountDeleted)
	}
	if days := s.SilentBeforeRemoval(); days >= account.SilentDays(directory.MinKeepDays) {
		return fault.New(fault.Denied, op, "this device was revoked after it had been offline for %d days: "+
			"link it again with \"sessionctl device link\", which keeps its messages", days).
			Because(reason.DeviceExpired)
	}
	return fault.New(fault.Denied, op, "this device was revoked").Because(reason.DeviceRemoved)
}

func errCopied(op string) error {
	return fault.New(fault.Denied, op,
		"this profile is a copy, and another copy of it is in use: one device cannot be in two places").
		Because(reason.ProfileCopied)
}

// Copied reports whether another copy of the profile holds this device.
func (k *Keyring) Copied() bool { return k.copied.Load() }

// SignWith returns the SignFunc of a key.
func SignWith(key account.Signer) SignFunc {
	return func(node ident.NodeID, tag [32]byte, at unixms.Time, label string, b []byte) envelope.Signed {
		return account.SignRequest(key, label, node, tag, at, b)
	}
}

// Unsigned is the SignFunc for requests that carry no authority.
func Unsigned(_ ident.NodeID, _ [32]byte, at unixms.Time, _ string, b []byte) envelope.Signed {
	return envelope.Signed{TimeMS: at, Bytes: b}
}

// SetHook calls f around each step of writing the secrets, for crash tests: see secrets.File.SetHook.
func (k *Keyring) SetHook(f func(step string) error) { k.file.SetHook(f) }

// FindDevice returns an active device of the account.
func FindDevice(s *account.State, id ident.DeviceID) (account.Device, bool) {
	for _, d := range s.Devices() {
		if d.ID == id {
			return d, true
		}
	}
	return account.Device{}, false
}

// WasRecovered reports whether the account's newest generation is a recovery, as it is when this device has
// just joined by one.
func (k *Keyring) WasRecovered() (recovered bool) {
	k.Read(func(s *account.State) {
		if chain, ok := s.Chain(); ok {
			recovered = chain.Head().Kind == account.CertRecover
		}
	})
	return recovered
}
