package webui

import (
	"errors"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// notePhraseUnsaved tells the account's other devices once the user has put off saving the recovery phrase.
func (a *account) notePhraseUnsaved() {
	if a.preference(prefUnsaved) != "" && a.setupStep() == "" {
		_ = a.c.NotePhraseUnsaved() // a command may have erased it, and a failed store ends the process
	}
}

// UnsavedPhrase returns the device that has the only copy of the recovery phrase, or nil.
func (p *page) UnsavedPhrase() (*client.Device, error) {
	all, err := p.Devices()
	if err != nil || !all.PhraseUnsaved {
		return nil, err
	}
	return all.PhraseKeeper(), nil
}

// removal is the template data for the dialogs that remove a device.
type removal struct {
	client.Device
	OnlyPhrase  bool // it has the only copy of the recovery phrase
	LacksPhrase bool // the user is not expected to have the phrase
}

// Removal describes the dialog's device.
func (p *page) Removal() (r removal, err error) {
	all, err := p.Devices()
	r.Label = p.Arg("label") // it may have been removed meanwhile
	for _, d := range all.Devices {
		if d.ID.String() == p.Arg("device") && d.Status == "active" {
			r.Device = d
		}
	}
	r.OnlyPhrase = r.KeepsPhrase && all.PhraseUnsaved
	r.LacksPhrase = all.PhraseUnsaved && !p.KeepsPhrase()
	return r, err
}

// expelDevice removes a device with the recovery phrase: the typed one, or else the one that this device keeps.
func (k *call) expelDevice() (err error) {
	words := k.args.Get("phrase")
	if !k.args.Has("phrase") {
		if words, err = k.c.KeptPhrase(); err != nil {
			return err
		}
	}
	_, err = k.svc.RevokeLostDevice(k.ctx, sessionapi.DeviceRequest{Device: k.args.Get("device")}, words)
	if err == nil {
		k.toast(k.T("The device is shut out. Remove any other that you do not know."))
	}
	return err
}

// contest objects to the recovery that excluded this device. A private cluster admits the device only with the phrase.
func (k *call) contest() (err error) {
	var done sessionapi.DeviceContest
	if k.args.Has("phrase") {
		done, err = k.svc.ContestWithPhrase(k.ctx, k.args.Get("phrase"))
	} else {
		done, err = k.svc.Contest(k.ctx, sessionapi.NoParams{})
	}
	switch {
	case errors.Is(err, client.ErrNotAdmitted) && !k.args.Has("phrase"):
		k.showDialog("contest", nil)
	case err != nil:
		return err
	case done.Failed > 0:
		return problem("Some contacts could not be warned; try again")
	case !done.Recorded:
		k.toast(k.T("Your recent contacts were warned. Tell the others yourself."))
	default:
		k.toast(k.T("Your contacts were warned"))
	}
	return nil
}
