package sessionapi

import "github.com/starling-swarm/starling/client"

// Account identifies the account of a profile; kind account.
type Account struct {
	AccountID string `json:"account_id"`
	Name      string `json:"name"`
	Username  string `json:"username,omitempty"` // without the @
	DeviceID  string `json:"device_id"`
	Cluster   string `json:"cluster"`
	ClusterID string `json:"cluster_id"`
	Link      string `json:"link"`
	WebLink   string `json:"web_link,omitempty"` // the same for a phone, if the cluster has a web app
	Revoked   bool   `json:"revoked,omitempty"`
	Copied    bool   `json:"copied,omitempty"` // another copy of the profile is in use
	Deleted   bool   `json:"deleted,omitempty"`
	Behind    bool   `json:"behind,omitempty"` // it lacks the account's newest keys, so its messages stay queued
}

// AccountOf returns the document for an account.
func AccountOf(acc client.Account) Account {
	return Account{AccountID: acc.ID.String(), Name: acc.Name, Username: acc.Username,
		DeviceID: acc.Device.String(),
		Cluster:  acc.ClusterName, ClusterID: acc.Cluster.String(), Link: acc.Link, Revoked: acc.Revoked,
		Copied: acc.Copied, Deleted: acc.Deleted, Behind: acc.Behind, WebLink: acc.WebLink}
}

// Init is a new account, with the recovery phrase that is shown only once; kind init.
type Init struct {
	AccountID string `json:"account_id"`
	Phrase    string `json:"recovery_phrase"`
	DeviceID  string `json:"device_id"`
	Name      string `json:"name,omitempty"`
}

// Restored is an account that was restored on this device; kind restore.
type Restored struct {
	AccountID string `json:"account_id"`
	DeviceID  string `json:"device_id"`
	Recovered bool   `json:"recovered"`
	Name      string `json:"name,omitempty"`

	Missing []string `json:"missing,omitempty"` // what could not be restored
	Backup  *Backup  `json:"backup,omitempty"`  // after a recovery
}

// RestorePending is what a device shows while it waits for another one to approve it; kind restore.pending,
// on stderr.
type RestorePending struct {
	Code     string `json:"code"`
	DeviceID string `json:"device_id"`
}

// Recovery is the state of the recovery phrase on this device; kind recovery.
type Recovery struct {
	AccountID string `json:"account_id"`
	Valid     *bool  `json:"valid,omitempty"` // result of recovery verify
	Kept      bool   `json:"kept"`            // the phrase is on this device
}

// Profiles lists the profiles on this machine; kind profile.list.
type Profiles struct {
	Home     string    `json:"home"`
	Profiles []Profile `json:"profiles"`
}

// Profile is one profile on this machine. It is also the document of kind profile.removed.
type Profile struct {
	Name string `json:"name"`
	Dir  string `json:"dir"`
	This bool   `json:"this"`
}

// ProfileFile is a profile that was exported to or imported from a file; kinds profile.exported and
// profile.imported.
type ProfileFile struct {
	Name string `json:"name"`
	File string `json:"file"`
}

// Repair is the result of repairing a damaged profile; kind profile.repair.
type Repair struct {
	Damaged  []string `json:"damaged"`           // names of files
	KeptIn   string   `json:"kept_in,omitempty"` // directory that holds the original files
	Messages int      `json:"messages"`          // that could be read
	Fetched  int      `json:"fetched"`           // fetched again from the cluster
	Lost     bool     `json:"lost"`              // something could not be read
	Keys     bool     `json:"keys"`              // the device is still part of its account
}

// Password describes how a profile is unlocked; kind password.
type Password struct {
	Set     bool `json:"set"`
	Keyring bool `json:"keyring"` // stored in the system keyring
}

// Settings are the settings of an account; kind settings.list.
type Settings struct {
	Settings []Setting `json:"settings"`
}

// Setting is a switch that all devices of an account share, or a value local to this device; kind setting.
type Setting struct {
	Name  string `json:"name"`
	On    bool   `json:"on"`
	Value string `json:"value,omitempty"`
	Here  bool   `json:"here,omitempty"` // local to this device
	About string `json:"about"`
}
