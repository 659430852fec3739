package webui

import (
	"context"
	"net/url"
	"time"
)

// pairingCheck is how soon a wait for a new device ends after its dialog is closed.
const pairingCheck = 3 * time.Second

// pairDevice shows a link for a new device to scan, and then asks whether to link the device that has opened it.
func (k *call) pairDevice() error {
	link, err := k.svc.NewDeviceLink(k.ctx)
	if err != nil {
		return err
	}
	k.showDialog("pair", url.Values{"link": {link}, "move": k.args["move"]})
	ctx, cancel := context.WithCancel(k.ctx)
	shows := func(v *view) bool { return v.Dialog == "pair" && v.DialogArgs.Get("link") == link }
	k.users.Go(func() {
		for check := time.Tick(pairingCheck); ctx.Err() == nil; {
			select {
			case <-check:
				k.then(func(v *view) {
					if !shows(v) {
						cancel()
					}
				})
			case <-ctx.Done():
			}
		}
	})
	defer cancel()
	found, err := k.svc.AwaitDevice(ctx, link)
	if ctx.Err() != nil {
		return nil
	}
	k.then(func(v *view) {
		if shows(v) && err == nil {
			v.openDialog("pair-confirm", url.Values{"label": {found.Label}, "code": {found.Invitation},
				"check": {found.Code}})
		} else if shows(v) {
			v.openDialog("", nil)
		}
	})
	return err
}
