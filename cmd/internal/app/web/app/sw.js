// The service worker. It keeps one complete version of the app, and passes requests for the page's files to the
// client's worker. The build puts the constant release, the list of the version's files, before this text, and
// the files sw-*.js after it.
/* global release, offerProgram, refillProgram, downloadProgram, programName, takeShare, isChromium */

const sw = /** @type {any} */ (globalThis);
const cachePrefix = 'starling-';
const cacheName = cachePrefix + release.version;

/** @param {unknown} message */
async function tellPages(message) {
  for (const page of await sw.clients.matchAll({includeUncontrolled: true})) page.postMessage(message);
}

/**
 * Downloads a file and checks its hash, so that a version is never mixed with the next.
 * @param {string} name
 * @param {(bytes: number) => void} progress
 */
async function download(name, progress) {
  if (name === programName) return downloadProgram(progress);
  const response = await fetch(name === 'index.html' ? '/' : `/${name}`, {cache: 'no-store', credentials: 'omit'});
  return verify(name, response, progress);
}

/**
 * Reads a file's response, and returns a copy if it belongs to this version.
 * @param {string} name
 * @param {Response} response
 * @param {(bytes: number) => void} progress
 */
async function verify(name, response, progress) {
  const {sha256, size} = release.files[name];
  if (!response.ok || !response.body) throw new Error(`${name}: status ${response.status}`);
  const bytes = new Uint8Array(size);
  const reader = response.body.getReader();
  for (let at = 0, piece = await reader.read(); !piece.done; piece = await reader.read()) {
    if (at + piece.value.length > size) throw new Error(`${name} belongs to another version`);
    bytes.set(piece.value, at);
    at += piece.value.length;
    progress(piece.value.length);
  }
  const sum = new Uint8Array(await crypto.subtle.digest('SHA-256', bytes));
  if ([...sum].map((b) => b.toString(16).padStart(2, '0')).join('') !== sha256) {
    throw new Error(`${name} belongs to another version`);
  }
  return new Response(bytes, {headers: release.files[name].headers});
}

/**
 * Files are stored under their hash, so that those of an earlier version or an interrupted download are used again.
 * @param {string} name
 */
const keyOf = (name) => `/${name}?${release.files[name].sha256}`;

async function store() {
  const cache = await caches.open(cacheName);
  const total = Object.values(release.files).reduce((sum, file) => sum + file.size, 0);
  let done = 0;
  let told = -1;
  /** @param {number} bytes */
  const progress = (bytes) => {
    done += bytes;
    const percent = Math.floor(100 * done / total);
    if (percent !== told) tellPages({percent});
    told = percent;
  };
  await Promise.all(Object.keys(release.files).map(async (name) => {
    if (await cache.match(keyOf(name))) return progress(release.files[name].size);
    const kept = await caches.match(keyOf(name));
    if (!kept) return cache.put(keyOf(name), await download(name, progress));
    await cache.put(keyOf(name), new Response(kept.body, {headers: release.files[name].headers}));
    progress(release.files[name].size);
  }));
}

sw.oninstall = (/** @type {any} */ event) => event.waitUntil(store().catch(async (error) => {
  await tellPages({downloadFailed: error.name === 'QuotaExceededError' ? 'full' : 'download', detail: error.message});
  throw error;
}));

sw.onactivate = (/** @type {any} */ event) => event.waitUntil((async () => {
  for (const name of await caches.keys()) {
    // A newer version may be downloading already.
    const newest = !sw.registration.installing && !sw.registration.waiting;
    if (newest && name.startsWith(cachePrefix) && name !== cacheName) await caches.delete(name);
  }
  await sw.clients.claim();
})());

sw.addEventListener('message', (/** @type {MessageEvent} */ {data}) => {
  if (data === 'activate') sw.skipWaiting();
  if (data === 'claim') sw.clients.claim();
});

/** @param {string} name */
async function serveApp(name) {
  const kept = await caches.match(keyOf(name), {cacheName});
  if (kept) return kept;
  const fresh = await download(name, () => {}); // the browser has dropped the cache
  await (await caches.open(cacheName)).put(keyOf(name), fresh.clone()).catch(() => {});
  return fresh;
}

const keepAwakeMs = 2000;

/**
 * Asks the worker of the page that made the request; see exchange.js. A navigation has no such page, so nobody's
 * file ever becomes a document of this origin.
 * @param {{request: Request, clientId: string}} event
 * @returns {Promise<Response>}
 */
async function serveFile({request, clientId}) {
  const embedded = request.mode !== 'navigate' && ['', 'image', 'audio', 'video'].includes(request.destination);
  const page = embedded && request.method === 'GET' && await sw.clients.get(clientId);
  if (!page) return new Response(null, {status: 404});
  const {port1, port2} = new MessageChannel();
  page.postMessage({request: {method: 'GET', url: request.url, headers: [...request.headers]}}, [port2]);
  // Firefox ends this worker 30 s after its last event, even during a response. The page's answer is an event.
  const awake = isChromium ? undefined : setInterval(async () => {
    if (await sw.clients.get(clientId)) page.postMessage({keepAwake: true});
    else clearInterval(awake);
  }, keepAwakeMs);
  /** @type {{status: number, headers: Record<string, string>}} */
  const {status, headers} = await new Promise((resolve) => port1.onmessage = ({data}) => resolve(data));
  const body = new ReadableStream({
    start(stream) {
      port1.onmessage = ({data}) => {
        if (data.piece) return stream.enqueue(data.piece);
        clearInterval(awake);
        if (data.end === 'complete') stream.close();
        else stream.error(new Error('the file is incomplete'));
      };
    },
    pull: () => port1.postMessage('more'),
    cancel() {
      clearInterval(awake);
      port1.onmessage = null;
      port1.postMessage('cancel');
    },
  });
  return new Response([204, 304].includes(status) ? null : body,
      {status, headers: {...headers, 'X-Content-Type-Options': 'nosniff', 'Cache-Control': 'no-store'}});
}

sw.onfetch = (/** @type {any} */ event) => {
  const url = new URL(event.request.url);
  const name = url.pathname.slice(1) || 'index.html';
  if (url.origin !== location.origin || event.request.cache === 'only-if-cached') return;
  if (name === programName) event.waitUntil(refillProgram());
  if (name.startsWith('f/')) event.respondWith(serveFile(event));
  else if (name === 'app/cached-program') event.respondWith(offerProgram());
  else if (name === 'share' && event.request.method === 'POST') event.respondWith(takeShare(event));
  else if (Object.keys(release.files).includes(name)) event.respondWith(serveApp(name));
};
