package core

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// A node that has lost one of an account's certificates empties the log, and keeps its head and the authority. Only a
// device of the newest generation can therefore fill it again.

// maxRepairedGroups is how many of the newest device groups are stored again.
const maxRepairedGroups = 8

// repairKeys stores the device groups and certificates that a mailbox has lost although it knows this device's
// authority. Errors: Unavailable, also while that is left to a device of a later generation.
func (c *Core) repairKeys(ctx context.Context) error {
	resp, _, err := c.OwnRequest(ctx, &envelope.Request{Ops: []envelope.Op{envelope.Info{}}})
	if err != nil {
		return err
	}
	stored, err := c.ReadCerts(ctx, 0, resp.CertsHead)
	if err != nil {
		return err
	}
	var missing []envelope.Store
	c.Keys.Read(func(s *account.State) { missing, err = s.MissingCerts(rand.Reader, stored) })
	if err != nil {
		return err
	}
	if info := resp.Results[0].Info; info == nil || info.NextSeq == 0 { // the authority is superseded
		if len(missing) > 0 {
			return c.explainLostKeys(ctx)
		}
		return nil
	}
	// Groups come first: a device that finds a certificate without its group concludes that it is revoked.
	if err = c.repairDeviceGroups(ctx, resp.CertsHead); err == nil {
		err = c.appendCerts(ctx, missing, resp)
	}
	if refuses(err) { // another device may be doing the same
		return fault.New(fault.Unavailable, "store keys again", "%v", err).WithReason(fault.ReasonOf(err))
	}
	return err
}

// appendCerts appends certificates to the log whose head the response last has.
func (c *Core) appendCerts(ctx context.Context, certs []envelope.Store, last *envelope.Response) (err error) {
	for i, put := range certs {
		put.IfHead = &last.CertsHead
		ops := []envelope.Op{put}
		if i < len(certs)-1 {
			// The log ends in a superseded generation for now, of which senders must find no day key. The bound spares
			// later ones if the request arrives a second time.
			ops = append(ops, envelope.DeleteBefore{Namespace: envelope.Days, Before: last.Clock + 1})
		}
		if last, _, err = c.OwnRequest(ctx, &envelope.Request{Ops: ops}); err != nil {
			return err
		}
	}
	return nil
}

// repairDeviceGroups stores the journal's device groups that follow the newest one in the mailbox, whose certificate log
// ends at head. It leaves earlier gaps, because nodes let all groups expire but the one that was stored last.
func (c *Core) repairDeviceGroups(ctx context.Context, head envelope.Seq) error {
	entries, err := c.journalOf(c.Mailbox)
	if err != nil || len(entries) == 0 || entries[len(entries)-1].Index != uint64(c.generation()) {
		return err
	}
	var missing []envelope.Store
	for _, e := range slices.Backward(entries[max(len(entries)-maxRepairedGroups, 0):]) {
		requests, ok := e.Decode()
		if !ok {
			break
		}
		put, at := findStore(requests[0], envelope.Devices)
		if at < 0 {
			break
		}
		have, err := c.Have(ctx, PurposeInbox, c.Mailbox, put.Namespace,
			envelope.HashOf(c.Mailbox, put.Namespace, put.Key, put.Body))
		if err != nil {
			return err
		}
		if have[0] {
			break
		}
		missing = append(missing, put)
	}
	for _, put := range slices.Backward(missing) {
		put.IfCerts = &head
		if _, _, err := c.OwnRequest(ctx, &envelope.Request{Ops: []envelope.Op{put}}); err != nil {
			return err
		}
	}
	return nil
}
