package sessionapi

// UI is the address of the graphical client, which admits one browser within two minutes; kind ui.
type UI struct {
	URL        string `json:"url"`         // at 127.0.0.1, for programs
	BrowserURL string `json:"browser_url"` // the same launch code at an origin that no other program can have used
	Profile    string `json:"profile"`
}

// Desktop is the state of a profile's background client; kind desktop.
type Desktop struct {
	Profile string `json:"profile"`
	Running bool   `json:"running"`
}

// Launcher is the file that starts the graphical client from the desktop; kind desktop.launcher.
type Launcher struct {
	File      string `json:"file"`
	Installed bool   `json:"installed"`
}

// PageUpdate is a message to the graphical client's page. Only the scripts of the same binary read it, so it
// is not a stable interface.
type PageUpdate struct {
	Patches  []PagePatch   `json:"patches,omitempty"`
	Commands []PageCommand `json:"commands,omitempty"` // run after the patches
}

// PagePatch gives the children of a container: their keys in order, and the HTML of those that changed.
type PagePatch struct {
	ID   string            `json:"id"`
	Keys []string          `json:"keys"`
	HTML map[string]string `json:"html"`
}

// PageCommand is a command for the page's scripts.
type PageCommand struct {
	Name  string `json:"name"`
	Value any    `json:"value"`
}

// PageLegend lets the web app's service worker name the chats of push messages. It is stored outside the profile, and
// has only the two counts unless notifications show names.
type PageLegend struct {
	Unread    int                       `json:"unread"`
	Unsent    int                       `json:"unsent"`
	Mailboxes []PageLegendMailbox       `json:"mailboxes"`
	Chats     map[string]PageLegendChat `json:"chats"` // by the tag of their notification
}

// PageLegendMailbox is the mailbox of the account or of a group.
type PageLegendMailbox struct {
	Scope   []byte `json:"scope"`
	Chat    string `json:"chat"` // the tag of a group
	Fetched uint64 `json:"fetched"`
	Version string `json:"version"` // of its PageCard
}

// PageCard lets the service worker read the notes of one mailbox. It is stored like the legend.
type PageCard struct {
	Scope   []byte                       `json:"scope"`
	Version string                       `json:"version"`
	Keys    map[string]map[uint32][]byte `json:"keys"` // of previews, by the tag of a chat and by day
	Writers []PageWriter                 `json:"writers"`
}

// PageWriter is a member of a group.
type PageWriter struct {
	Name    string `json:"name"`
	Key     []byte `json:"key"`
	Signing []byte `json:"signing"`
}

// PageLegendChat is a contact or a group.
type PageLegendChat struct {
	Name   string `json:"name"`
	Unread int    `json:"unread"`
	Key    []byte `json:"key,omitempty"` // of its push tags in the account's mailbox
	Group  bool   `json:"group,omitempty"`
	// Previews is set if its notifications may show text.
	Previews bool `json:"previews,omitempty"`
}
