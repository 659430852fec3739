package service

import (
	"context"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/reason"
)

// awaitedLabels returns the labels of the devices that have not been online since a restore of the cluster.
func awaitedLabels(ctx context.Context, c *client.Client) (labels []string, err error) {
	all, err := c.Devices(ctx)
	for _, d := range all.Devices {
		if d.Awaited {
			labels = append(labels, render.Printable(d.Label))
		}
	}
	return labels, err
}

// warnAfterRestore warns if a change of the device list could conflict with one that a restore has undone.
func (s *Service) warnAfterRestore(ctx context.Context, c *client.Client) (warned bool, err error) {
	labels, err := awaitedLabels(ctx, c)
	if err != nil || len(labels) == 0 {
		return false, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	if err := c.SyncToHeads(ctx); err != nil { // their reports may be waiting
		return false, s.sess.WrapError("check devices", err)
	}
	labels, err = awaitedLabels(ctx, c)
	if err != nil || len(labels) == 0 {
		return false, err
	}
	if c.ClusterFile().Successor != nil {
		s.warn(reason.Of(reason.DevicesNotMoved, "devices", strings.Join(labels, ", ")),
			"these devices have not moved to the new cluster: %s. If one of them knows newer keys, changing devices now means "+
				"that you need the recovery phrase. Move them first if you can", strings.Join(labels, ", "))
		return true, nil
	}
	s.warn(reason.Of(reason.DevicesAwaited, "devices", strings.Join(labels, ", ")),
		"the cluster was restored from a backup, and these devices have not been online since: %s. If one of "+
			"them knows newer keys, changing devices now locks it out until you enter the recovery phrase there. "+
			"Bring them online first if you can", strings.Join(labels, ", "))
	return true, nil
}

// agreeAfterRestore is warnAfterRestore that lets the user cancel.
func (s *Service) agreeAfterRestore(ctx context.Context, c *client.Client) error {
	warned, err := s.warnAfterRestore(ctx, c)
	if !warned {
		return err
	}
	return s.ui.Permit("Change the devices anyway?")
}
