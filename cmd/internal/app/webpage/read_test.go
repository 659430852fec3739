package webpage

import (
	"bytes"
	"errors"
	"image"
	"image/png"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	proxies "github.com/starling-swarm/starling/internal/transport/proxy"
)

func TestPageMetadataIsRead(t *testing.T) {
	var dot bytes.Buffer
	if err := png.Encode(&dot, image.NewGray(image.Rect(0, 0, 4, 4))); err != nil {
		t.Fatal(err)
	}
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/a/page", http.StatusFound)
		case "/a/page":
			w.Header().Set("Content-Type", "text/html; charset=iso-8859-1")
			_, _ = w.Write([]byte("<html><head><title>old</title><meta property=og:title content=' " +
				"Caf\xe9\n au lait '>" +
				"<meta name=description content='How &amp; why'><meta property=og:image content=dot.png></head><body>" +
				"<title>not this</title>"))
		case "/a/dot.png":
			_, _ = w.Write(dot.Bytes())
		case "/endless":
			w.Header().Set("Content-Type", "text/html")
			for range 100 {
				_, _ = w.Write([]byte(strings.Repeat("<p>", 10_000)))
			}
		default:
			http.Redirect(w, r, r.URL.Path+"x", http.StatusFound)
		}
	}))
	defer site.Close()
	here := Reader{Reachable: netip.Addr.IsLoopback}
	p, err := here.Read(t.Context(), site.URL+"/moved")
	if err != nil || p.Title != "Café au lait" || p.About != "How & why" || len(p.Picture) == 0 {
		t.Errorf("got %+v, %v", p, err)
	}
	for _, link := range []string{"/endless", "/loop", "/a/dot.png"} {
		if p, err := here.Read(t.Context(), site.URL+link); err == nil {
			t.Errorf("%s: got %+v, want an error", link, p)
		}
	}
	if _, err := (Reader{}).Read(t.Context(), site.URL+"/a/page"); !errors.Is(err, fault.Denied) {
		t.Errorf("a page of this machine: got %v, want denied", err)
	}
	if _, err := here.Read(t.Context(), "file:///etc/passwd"); !errors.Is(err, fault.Invalid) {
		t.Errorf("a file: got %v, want invalid", err)
	}
}

func TestOnlyTheInternetIsRead(t *testing.T) {
	for address, want := range map[string]bool{"93.184.216.34": true, "2606:2800:220:1::1": true,
		"127.0.0.1": false,
		"10.1.2.3":  false, "192.168.0.1": false, "169.254.169.254": false, "100.64.0.1": false, "0.0.0.0": false,
		"::1": false, "fe80::1": false, "fd00::1": false, "::ffff:127.0.0.1": false, "224.0.0.1": false} {
		if got := (Reader{}).reachable(netip.MustParseAddr(address)); got != want {
			t.Errorf("%s: got %v, want %v", address, got, want)
		}
	}
}

func TestLateTitlesAndCharsets(t *testing.T) {
	padding := "<script>" + strings.Repeat("x", 600<<10) + "</script>"
	for name, page := range map[string]string{
		"late UTF-8":       padding + "<meta charset=utf-8><title>café</title>",
		"undeclared UTF-8": padding + "<title>café</title>",
		"late Mac Roman": padding + `<meta http-equiv=Content-Type content="text/html; charset=macintosh">` +
			"<title>caf\x8e</title>",
		"title in the body": "<body><svg><title>icon</title></svg><title>caf\xe9</title>",
	} {
		if p, _ := parse(decode([]byte(page), "text/html")); p.Title != "café" || len(page) > maxPage {
			t.Errorf("%s: got %q, want café", name, p.Title)
		}
	}
}

func TestProxyIsNeverBypassed(t *testing.T) {
	testenv.Long(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "<title>"+r.Method+" "+r.Host+"</title>")
	}))
	defer proxy.Close()
	for _, name := range []string{"HTTPS_PROXY", "http_proxy", "ALL_PROXY"} {
		r := Reader{Proxy: proxies.FromEnv(func(asked string) string { return map[string]string{name: proxy.URL}[asked] })}
		if p, err := r.Read(t.Context(), "http://page.invalid/"); err != nil || p.Title != "GET page.invalid" {
			t.Errorf("%s: got %q, %v; want the proxy's answer", name, p.Title, err)
		}
		if _, err := r.Read(t.Context(), proxy.URL); !errors.Is(err, fault.Denied) {
			t.Errorf("%s, a page of this machine: got %v, want Denied", name, err)
		}
	}
	broken := Reader{Proxy: proxies.FromEnv(func(name string) string { return map[string]string{"ALL_PROXY": "http://%"}[name] })}
	if _, err := broken.Read(t.Context(), "https://page.invalid/"); !errors.Is(err, fault.Invalid) {
		t.Error("a malformed proxy: got no error")
	}
}
