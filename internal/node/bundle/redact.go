package bundle

import (
	"encoding/json"
	"regexp"
	"strings"
)

// Starling's own messages name no user. But they quote those of libraries and servers: gossip names anybody who connects
// to its port, and a certificate authority repeats the contact address and the URLs of an account.
var (
	link = regexp.MustCompile(`starling:[a-z]+/[^\s"\\]+`)
	// webURL captures the scheme and the host, without credentials.
	webURL = regexp.MustCompile(`(https?://)(?:[^\s"\\/]*@)?([^\s"\\/?#]+)[^\s"\\]*`)
	// The patterns below must not begin inside an escape of a quoted string, so they match those separately.
	email      = regexp.MustCompile(escape + `|[\pL\d_.%+-]+@[\pL\d-]+(?:\.[\pL\d-]+)+`)
	identifier = regexp.MustCompile(escape + `|[[:xdigit:]]{32,}`)
	ipv4       = regexp.MustCompile(escape + `|\d{1,3}(?:\.\d{1,3}){3}`)
	ipv6       = regexp.MustCompile(escape + `|` + hextets + `?::` + hextets + `?|(?:` + hextet + `:){7}` + hextet)
)

const (
	escape  = `\\u[[:xdigit:]]{4}|\\.`
	hextet  = `[[:xdigit:]]{1,4}`
	hextets = `(?:` + hextet + `(?::` + hextet + `)*)`
)

// A redactor removes links, email addresses and the paths of URLs, and all IP addresses and long identifiers other than
// those of nodes.
type redactor struct{ public map[string]bool }

// newRedactor learns the nodes from a status and a configuration. If those are missing, it removes more.
func newRedactor(status, config []byte) redactor {
	var s struct {
		Node  string `json:"node"`
		Nodes []struct {
			ID          string   `json:"id"`
			PeerAddr    string   `json:"peer_addr"`
			ClientAddrs []string `json:"client_addrs"`
		} `json:"nodes"`
	}
	_ = json.Unmarshal(status, &s)
	r := redactor{public: map[string]bool{s.Node: true, "::": true, "0.0.0.0": true}}
	addresses := []string{string(config)}
	for _, n := range s.Nodes {
		r.public[n.ID] = true
		addresses = append(addresses, n.PeerAddr)
		addresses = append(addresses, n.ClientAddrs...)
	}
	for _, pattern := range []*regexp.Regexp{ipv4, ipv6} {
		for _, ip := range pattern.FindAllString(strings.Join(addresses, " "), -1) {
			r.public[ip] = true
		}
	}
	return r
}

func (r redactor) redact(text string) string {
	text = link.ReplaceAllString(text, "LINK")
	text = webURL.ReplaceAllString(text, "$1$2")
	text = r.replace(text, email, "EMAIL")
	text = r.replace(text, identifier, "ID")
	text = r.replace(text, ipv4, "IP")
	return r.replace(text, ipv6, "IP")
}

func (r redactor) replace(text string, pattern *regexp.Regexp, with string) string {
	return pattern.ReplaceAllStringFunc(text, func(match string) string {
		if r.public[match] || strings.HasPrefix(match, `\`) {
			return match
		}
		return with
	})
}
