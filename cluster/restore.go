package cluster

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/unixms"
)

// RestoreSwarm writes a swarm's state from a backup to cfg.Dir, as a group whose only member is the node of
// cfg. The node must not run. Errors: Corrupt (the state), Invalid (cfg), and those of the disk.
func RestoreSwarm(cfg Config, id ident.SwarmID, state io.Reader) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	raft := supervisor.SwarmRaftDir(cfg.Dir, id)
	if err := errors.Join(os.MkdirAll(raft, 0o700), os.MkdirAll(supervisor.MailDirOf(raft),
		0o700)); err != nil {
		return err
	}
	store, err := mailstore.Open(supervisor.MailDirOf(raft), mailstore.Options{})
	if err != nil {
		return err
	}
	err = consensus.RestoreGroup(consensus.Config{Group: id, Self: consensus.ServerID{Node: cfg.id()},
		Dir: raft,
		FSM: swarm.NewFSM(store, time.Now), WALSegmentBytes: cfg.WALSegmentBytes, Logger: cfg.Logger}, state)
	return errors.Join(err, store.Close())
}

// RestoreDirectory completes a restore after RestoreSwarm was called for each swarm of the backup.
// The node of cfg becomes the cluster's only node and signer, and the cluster grows again as nodes
// join. All invitations end. The admin key may be newer than the backup. If it is, sponsor adds it, and must be one of the backup's.
// Errors: those of directory.ClusterFile.Verify, Invalid (cfg), and those of the disk.
func RestoreDirectory(cfg Config, admin, sponsor private.SigningKey, backup *directory.Signed,
	roster *admission.Roster) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	file, now := cfg.ClusterFile, time.Now()
	d, err := file.Verify(backup)
	if err != nil {
		return err
	}
	if err := adoptRestoredSwarms(cfg.Dir, d); err != nil {
		return err
	}
	meta, err := supervisor.CreateMeta(cfg.Dir)
	if err != nil {
		return err
	}
	self := cfg.entry()
	self.Announce(directory.CurrentProtocol)
	d.Nodes = []directory.Node{self}
	d.Annex.Confirmed = map[ident.NodeID]directory.Declaration{self.ID: {Labels: self.Labels()}}
	for i := range d.Swarms {
		w := &d.Swarms[i]
		*w = directory.Swarm{ID: w.ID, Config: w.Config + 1, Replicas: []ident.NodeID{self.ID}}
		if err := meta.Put(supervisor.Record{Group: w.ID, Wrote: true, Voter: true}); err != nil {
			return err
		}
	}
	d.Params.SetRestoredAt(unixms.Of(now) - 1)
	if err := directory.FindLimit("grow").Set(&d.Params, 1); err != nil {
		return err
	}
	if admins := file.Admins(backup.Charters); !admins.Operates(admin.Public()) {
		added := directory.AdminKey{Key: admin.Public()}
		added.Name = "restorer-" + added.ID()
		c := directory.Charter{Previous: admins.Charter, Keys: append(slices.Clip(admins.Keys), added),
			Sets: []directory.SignerSet{soleSigner(restoredSet(file.Newest(backup.Sets).Number, now), cfg.Identity)}}
		c.Votes = []directory.Signature{c.Vote(file.ID, directory.AdminSigner, sponsor)}
		d.Charter = c.ID(file.ID)
		backup = &directory.Signed{Body: backup.Body, Sets: backup.Sets, Charters: append(slices.Clip(backup.Charters), c)}
	}
	signed, err := signAlone(file, d, backup, admin, cfg.Identity, now)
	if err != nil {
		return err
	}
	roster = roster.WithoutInvitations(unixms.Of(now)) // any may have been used or withdrawn since the backup
	return errors.Join(safefile.Replace(filepath.Join(cfg.Dir, rosterFile), dirservice.EncodeRoster(roster)),
		safefile.Replace(filepath.Join(cfg.Dir, viewFile), dirview.Encode(signed)))
}

// adoptRestoredSwarms makes d list the swarms that were restored to dir, with the slots that they have, and no move.
func adoptRestoredSwarms(dir string, d *directory.Directory) error {
	held := make(map[ident.SwarmID]*statemachine.Holding)
	for _, w := range d.Swarms {
		mail := supervisor.MailDirOf(supervisor.SwarmRaftDir(dir, w.ID))
		if _, err := os.Stat(mail); errors.Is(err, os.ErrNotExist) {
			if d.HasSlots(w.ID) {
				return fault.New(fault.Invalid, "restore directory", "swarm %s has not been restored", w.ID)
			}
			continue
		}
		store, err := mailstore.Open(mail, mailstore.Options{})
		if err != nil {
			return err
		}
		h, err := store.Holding()
		if err := errors.Join(err, store.Close()); err != nil {
			return err
		}
		held[w.ID] = &h
	}
	if newest := d.Newest(); held[newest] == nil {
		d.LastSwarm = newest // its number is not used again
	}
	d.Swarms = slices.DeleteFunc(d.Swarms, func(w directory.Swarm) bool { return held[w.ID] == nil })
	d.Slots = restoredSlots(d.Slots, held)
	d.Moving = nil
	return nil
}

// ContinueEmpty makes the node of cfg, which must be new, the only one of a cluster that has lost all its nodes and data.
// admin is the root key of cfg.ClusterFile. Errors: Invalid (cfg), and those of the disk.
func ContinueEmpty(cfg Config, admin private.SigningKey) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	now, self := time.Now(), cfg.entry()
	self.Announce(directory.CurrentProtocol)
	d := &directory.Directory{Cluster: cfg.ClusterFile.ID, Params: cfg.Params, Nodes: []directory.Node{self},
		Swarms: []directory.Swarm{{ID: 1, Config: 1, Replicas: []ident.NodeID{self.ID}}},
		Slots:  []directory.SlotRange{{Last: ident.SlotCount - 1, Swarm: 1, Config: 1}}}
	d.Annex.Confirmed = map[ident.NodeID]directory.Declaration{self.ID: {Labels: self.Labels()}}
	d.Params.SetRestoredAt(unixms.Of(now) - 1)
	d.Params.SetBeganEmpty(true)
	signed, err := signAlone(cfg.ClusterFile, d, new(directory.Signed), admin, cfg.Identity, now)
	if err != nil {
		return err
	}
	if err := ClaimNew(cfg.Dir); err != nil {
		return err
	}
	return safefile.Replace(filepath.Join(cfg.Dir, viewFile), dirview.Encode(signed))
}

// signAlone makes d the successor of last, with node as its only signer.
func signAlone(file *directory.ClusterFile, d *directory.Directory, last *directory.Signed, admin,
	node private.SigningKey, now time.Time) (signed *directory.Signed, err error) {
	number := restoredSet(file.Newest(last.Sets).Number, now)
	sign := func(number uint32) directory.SignerSet {
		s := soleSigner(number, node)
		s.Votes = []directory.Signature{s.Vote(file.ID, directory.AdminSigner, admin)}
		return s
	}
	// The first set signs the directory below. The second orders a recovery from it, which the node carries
	// out when it starts, as for swarmd recover-directory.
	signed = &directory.Signed{Charters: last.Charters,
		Sets: []directory.SignerSet{sign(number), sign(number + directory.AdminSets)}}
	d.Version, d.Previous = uint64(number)*directory.VersionsPerSet, directory.Digest(last.Body)
	d.IssuedAt = unixms.Of(now) - 1 // the node's registration needs a later time
	d.ValidUntil = d.IssuedAt.Add(directory.Validity)
	signed.Annex = d.Annex.Encode()
	d.AnnexDigest = directory.AnnexDigest(signed.Annex)
	if signed.Body, err = d.Encode(); err != nil {
		return nil, err
	}
	signed.Signatures = []directory.Signature{{Sig: directory.Sign(node, signed.Body)}}
	if _, err := file.Verify(signed); err != nil {
		return nil, fault.Wrap(fault.Denied, "sign the directory", err)
	}
	return signed, nil
}

func soleSigner(number uint32, node private.SigningKey) directory.SignerSet {
	return directory.SignerSet{Number: number, Group: number, Signers: []directory.HexKey{node.Public()}, T: 1}
}

// restoredSet returns the number of the signer set of a cluster that is restored now from a backup whose
// newest set has the given number. Clients refuse any set before the newest that they have seen, which may be
// that of an earlier restore from any other backup. The number therefore counts minutes, and does not run ahead of
// them. Two restores in one minute share it, and clients tell those apart by their time.
func restoredSet(newest uint32, now time.Time) uint32 {
	const maxMinutes = 20_000_000 // keeps set numbers below the range of recovered groups
	minutes := min(max(now.Sub(time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)), 0)/time.Minute, maxMinutes)
	byClock := uint32(minutes)
	byBackup := (newest + directory.AdminSets - 1) / directory.AdminSets
	if byClock < directory.RestoreGap || byBackup > byClock+directory.RestoreGap { // this clock is behind, or another was ahead
		return (byBackup + directory.RestoreGap) * directory.AdminSets
	}
	return max(byClock, byBackup) * directory.AdminSets
}
