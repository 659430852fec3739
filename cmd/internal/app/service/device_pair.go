package service

import (
	"context"
	"strings"

	"github.com/starling-swarm/starling/client"
)

// BrowserMark ends the label of a device that runs the web app. Renaming the device keeps it.
const BrowserMark = " (browser)"

func keepBrowserMark(old, label string) string {
	if strings.TrimSpace(label) == "" || !strings.HasSuffix(old, BrowserMark) {
		return label
	}
	return strings.TrimSuffix(strings.TrimSpace(label), BrowserMark) + BrowserMark
}

// NewDeviceLink returns a link for a new device to scan. Pass it to AwaitDevice.
func (s *Service) NewDeviceLink(ctx context.Context) (string, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return "", err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	link, err := c.NewDeviceLink(ctx)
	return link, s.sess.WrapError("create device link", err)
}

// AwaitDevice waits until a device has opened a device link. Have the user compare its code before LinkDevice.
func (s *Service) AwaitDevice(ctx context.Context, link string) (client.WaitingDevice, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return client.WaitingDevice{}, err
	}
	defer s.ui.Waiting("waiting for the new device")()
	d, err := c.AwaitDevice(ctx, link)
	return d, s.sess.WrapError("device link", err)
}

// WebLink returns the form of a link that opens the cluster's web app, or "" if it has none. The profile must be open.
func (s *Service) WebLink(link string) string { return s.sess.Client.WebLink(link) }
