package browser

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
)

// originStorage is what a browser stores for the web app, except the app's own files. Unlike a copy of Chromium's
// profile, it does not depend on the browser's version.
type originStorage struct {
	Files        map[string][]byte            `json:"files,omitempty"` // of the private file system, by name
	Caches       map[string]map[string][]byte `json:"caches"`          // the bodies, by the cache's name and the URL
	LocalStorage map[string]string            `json:"localStorage"`
	Cookies      []string                     `json:"cookies"`
}

// readStorageScript evaluates to an originStorage. It fails on a kind of storage for which that has no field.
const readStorageScript = `(async () => {
	const encode = (blob) => new Promise((resolve) => {
		const reader = new FileReader();
		reader.onload = () => resolve(reader.result.split('base64,')[1] || '');
		reader.readAsDataURL(blob);
	});
	if ((await indexedDB.databases()).length > 0) throw new Error('the app uses IndexedDB');
	const stored = {files: {}, caches: {}, localStorage: {...localStorage}, cookies: document.cookie.split('; ')};
	for await (const [name, handle] of await navigator.storage.getDirectory()) {
		stored.files[name] = await encode(await handle.getFile());
	}
	for (const name of await caches.keys()) {
		if (name.startsWith('starling-')) continue; // a version of the app
		const cache = await caches.open(name);
		stored.caches[name] = {};
		for (const request of await cache.keys()) {
			stored.caches[name][request.url] = await encode(await (await cache.match(request)).blob());
		}
	}
	return stored;
})()`

// writeStorageScript is a function that stores an originStorage.
const writeStorageScript = `(async (stored) => {
	const decode = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
	const root = await navigator.storage.getDirectory();
	for (const [name, text] of Object.entries(stored.files)) {
		const file = await (await root.getFileHandle(name, {create: true})).createWritable();
		await file.write(decode(text));
		await file.close();
	}
	for (const [name, bodies] of Object.entries(stored.caches)) {
		const cache = await caches.open(name);
		for (const [url, text] of Object.entries(bodies)) await cache.put(url, new Response(decode(text)));
	}
	for (const [key, value] of Object.entries(stored.localStorage)) localStorage.setItem(key, value);
	for (const cookie of stored.cookies) document.cookie = cookie;
	return true;
})`

// withEmptyPage calls use with a page that has the origin of a stopped node's web endpoint, and does not run the app.
func (b *browser) withEmptyPage(origin string, use func(*page)) {
	b.t.Helper()
	listener, err := net.Listen("tcp", strings.TrimPrefix(origin, "http://"))
	must(b.t, err)
	empty := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<!doctype html>") }
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(empty)}}
	server.Start()
	defer server.Close()

	ctx, closeTab := chromedp.NewContext(b.ctx)
	defer closeTab()
	p := &page{b, ctx}
	p.do()
	call(p, network.SetBypassServiceWorker, network.SetBypassServiceWorkerParams{Bypass: true})
	p.do(chromedp.Navigate(origin))
	use(p)
}

// saveStorage writes the storage of an origin to dir: the files into the directory opfs, and the rest to storage.json.
func (b *browser) saveStorage(origin, dir string) {
	b.t.Helper()
	var stored originStorage
	b.withEmptyPage(origin, func(p *page) { stored = eval[originStorage](p, readStorageScript) })
	must(b.t, os.MkdirAll(filepath.Join(dir, "opfs"), 0o700))
	for name, body := range stored.Files {
		must(b.t, os.WriteFile(filepath.Join(dir, "opfs", name), body, 0o600))
	}
	stored.Files = nil
	rest, err := json.MarshalIndent(stored, "", "  ")
	must(b.t, err)
	must(b.t, os.WriteFile(filepath.Join(dir, "storage.json"), rest, 0o600))
}

// loadStorage gives an origin the storage that saveStorage wrote to dir, and returns that.
func (b *browser) loadStorage(origin, dir string) originStorage {
	b.t.Helper()
	stored := originStorage{Files: map[string][]byte{}}
	rest, err := os.ReadFile(filepath.Join(dir, "storage.json"))
	must(b.t, err)
	must(b.t, json.Unmarshal(rest, &stored))
	files, err := os.ReadDir(filepath.Join(dir, "opfs"))
	must(b.t, err)
	for _, f := range files {
		stored.Files[f.Name()], err = os.ReadFile(filepath.Join(dir, "opfs", f.Name()))
		must(b.t, err)
	}
	all, err := json.Marshal(stored)
	must(b.t, err)
	b.withEmptyPage(origin, func(p *page) { eval[bool](p, writeStorageScript+"("+string(all)+")") })
	return stored
}
