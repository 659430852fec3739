package webpage

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"golang.org/x/net/html"
	"golang.org/x/net/html/charset"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// Limits of a fetch.
const (
	patience    = 5 * time.Second
	maxPage     = 4 << 20 // bytes
	maxPicture  = 4 << 20 // bytes
	maxPixels   = 25_000_000
	maxRedirect = 3
)

// Page is the preview of a web page.
type Page struct {
	Title, About string
	Picture      []byte // a small JPEG; nil: none
}

// A Reader fetches previews. Without a proxy it connects only to public addresses.
type Reader struct {
	Proxy     *proxy.Proxy
	Reachable func(netip.Addr) bool // for tests: further allowed addresses
}

func (r Reader) reachable(a netip.Addr) bool {
	a = a.Unmap()
	return machinenet.IsPublic(a) || r.Reachable != nil && r.Reachable(a)
}

// RoundTrip sends a request through the proxy, or checks the address just before connecting.
func (r Reader) RoundTrip(req *http.Request) (*http.Response, error) {
	notPublic := fault.New(fault.Denied, "read page", "%s is not a public internet address", req.URL.Host)
	t := &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10}
	through, err := r.Proxy.For(req.URL.Host)
	if err != nil {
		return nil, err
	}
	if through == nil {
		t.DialContext = (&net.Dialer{Timeout: patience, Control: func(_, address string, _ syscall.RawConn) error {
			if to, err := netip.ParseAddrPort(address); err != nil || !r.reachable(to.Addr()) {
				return notPublic
			}
			return nil
		}}).DialContext
		return t.RoundTrip(req)
	}
	// The proxy resolves names: a lookup here would reveal them.
	host := req.URL.Hostname()
	if a, err := netip.ParseAddr(host); err == nil && !r.reachable(a) || err != nil && !strings.Contains(host, ".") {
		return nil, notPublic
	}
	t.Proxy = http.ProxyURL(through)
	return t.RoundTrip(req)
}

func (r Reader) client() *http.Client {
	return &http.Client{Timeout: patience, Transport: r,
		CheckRedirect: func(to *http.Request, via []*http.Request) error {
			if len(via) > maxRedirect || to.URL.Scheme != "https" && to.URL.Scheme != "http" {
				return fault.New(fault.Invalid, "read page", "too many redirects, or one to an "+
					"unsupported address")
			}
			to.Header.Del("Referer")
			return nil
		}}
}

// Read fetches the preview of an http or https URL. Errors: Denied for an address that is not public; Invalid
// if it is not an HTML page with a title; those of the connection.
func (r Reader) Read(ctx context.Context, link string) (p Page, err error) {
	c := r.client()
	body, kind, at, err := get(ctx, c, link, maxPage)
	if err != nil {
		return p, err
	}
	if !strings.HasPrefix(kind, "text/html") && !strings.HasPrefix(kind, "application/xhtml") {
		return p, fault.New(fault.Invalid, "read page", "its content type is %q", kind)
	}
	p, picture := parse(decode(body, kind))
	if p.Title == "" {
		return p, fault.New(fault.Invalid, "read page", "it has no title")
	}
	if to, err := at.Parse(picture); err == nil && picture != "" {
		if b, _, _, err := get(ctx, c, to.String(), maxPicture); err == nil { // the picture is optional
			_, _, p.Picture = media.Preview(b, maxPixels)
		}
	}
	return p, nil
}

// get returns the first most bytes at link, and the final URL after redirects.
func get(ctx context.Context, c *http.Client, link string,
	most int64) (b []byte, kind string, at *url.URL, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, link, nil)
	if err != nil || req.URL.Scheme != "https" && req.URL.Scheme != "http" || req.URL.User != nil {
		return nil, "", nil, fault.New(fault.Invalid, "read page", "want an http or https address")
	}
	req.Header.Set("User-Agent", "Mozilla/5.0 (compatible; link preview)")
	resp, err := c.Do(req)
	if err != nil {
		return nil, "", nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, "", nil, fault.New(fault.Invalid, "read page", "the site answers %d", resp.StatusCode)
	}
	b, err = io.ReadAll(io.LimitReader(resp.Body, most))
	if len(b) > 0 && ctx.Err() == nil { // the start of a slow page can be enough
		err = nil
	}
	return b, strings.ToLower(resp.Header.Get("Content-Type")), resp.Request.URL, err
}

var declaredCharset = regexp.MustCompile(`(?i)<meta\s[^>]*charset\s*=\s*["']?([\w.:-]+)`)

// decode returns a page as UTF-8. Like a browser, it honours a declaration anywhere in the page.
func decode(body []byte, contentType string) io.Reader {
	encoding, _, certain := charset.DetermineEncoding(body, contentType)
	if !certain {
		label := "windows-1252"
		if m := declaredCharset.FindSubmatch(body); m != nil && !bytes.HasPrefix(bytes.ToLower(m[1]), []byte("utf-16")) {
			label = string(m[1])
		} else if utf8.Valid(body) || len(body) == maxPage { // which may end inside a character
			label = "utf-8"
		}
		if declared, _ := charset.Lookup(label); declared != nil {
			encoding = declared
		}
	}
	return encoding.NewDecoder().Reader(bytes.NewReader(body))
}

// parse extracts the preview and the picture's URL from a page. It reads past the head only to find a title.
func parse(in io.Reader) (p Page, picture string) {
	said, inSVG := map[string]string{}, false
	for t := html.NewTokenizer(in); ; {
		kind := t.Next()
		tag := t.Token()
		switch {
		case kind == html.ErrorToken, kind == html.StartTagToken && tag.Data == "body" &&
			said["title"]+said["og:title"] != "":
			first := func(names ...string) string {
				for _, n := range names {
					if text := strings.Join(strings.Fields(said[n]), " "); text != "" {
						return text
					}
				}
				return ""
			}
			return Page{Title: first("og:title", "title"), About: first("og:description", "description")},
				first("og:image", "twitter:image")
		case tag.Data == "svg" && kind != html.SelfClosingTagToken: // it has titles of its own
			inSVG = kind == html.StartTagToken
		case kind == html.StartTagToken && tag.Data == "title" && said["title"] == "" && !inSVG:
			if t.Next() == html.TextToken {
				said["title"] = t.Token().Data
			}
		case (kind == html.StartTagToken || kind == html.SelfClosingTagToken) && tag.Data == "meta":
			at := map[string]string{}
			for _, a := range tag.Attr {
				at[a.Key] = a.Val
			}
			for _, name := range []string{at["property"], at["name"]} {
				if name = strings.ToLower(name); name != "" && said[name] == "" {
					said[name] = at["content"]
				}
			}
		}
	}
}
