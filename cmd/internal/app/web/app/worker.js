// The client's worker. It takes the profile's lock, mounts the file system and runs the Go program.
import './wasm_exec.js';
import {Exchange} from './exchange.js';
import {release} from './memory.js';
import {mount} from './opfs.js';
import {openAhead, openSocket} from './sockets.js';
import {clean} from './volume.js';

/** @typedef {{connect: (port: MessagePort) => void, fetch: (e: Exchange) => void, resume: () => void,
 *   shown: () => void}} Program */

const scope = /** @type {any} */ (globalThis);

/** @type {(program: Program) => void} */
let started = () => {};
/** @type {Promise<Program>} */
const program = new Promise((resolve) => started = resolve);

/**
 * Tells the page why the client does not run.
 * @param {string} reason the name of a screen
 * @param {unknown} [detail]
 */
const fail = (reason, detail = '') => scope.postMessage({failed: reason, detail: String(detail)});

let dialed = false;

scope.host = {
  fail,
  release,
  warn: (/** @type {string} */ text) => console.warn(text),
  ready(/** @type {Program} */ p) {
    started(p);
  },
  openSocket(/** @type {string} */ url) {
    if (!dialed) scope.postMessage({firstSocket: url}); // the guard's, except at the first start
    dialed = true;
    return openSocket(url);
  },
};

// Go runs until all its goroutines wait, so during long work the file system and grind.Yield let the event loop have
// a turn.
const sliceMs = 40;
let turned = 0;

/** @returns {Promise<void>} */
function turn() {
  const {port1, port2} = new MessageChannel(); // timers are throttled in the background
  port2.postMessage(null);
  return new Promise((resolve) => port1.onmessage = () => {
    turned = performance.now();
    port1.close();
    resolve();
  });
}

const pause = () => performance.now() - turned < sliceMs ? undefined : turn();

scope.yieldToOthers = turn;

/** @type {Worker[]} */
const idleGrinders = [];
const grinderIdleMs = 1000;
let grinderTimer = 0;

/**
 * Runs a long computation in another worker; see client/internal/grind.
 * @param {string} job
 * @param {unknown[]} args
 * @returns {Promise<Uint8Array | null>}
 */
scope.grind = (job, args) => new Promise((resolve) => {
  const grinder = idleGrinders.pop() || new Worker('/app/grinder.js', {type: 'module'});
  grinder.onmessage = ({data}) => {
    idleGrinders.push(grinder);
    clearTimeout(grinderTimer);
    grinderTimer = setTimeout(() => idleGrinders.splice(0).forEach((idle) => idle.terminate()), grinderIdleMs);
    resolve(data);
  };
  grinder.onerror = (event) => {
    event.preventDefault();
    grinder.terminate();
    resolve(null);
  };
  grinder.postMessage({job, args});
}).catch(() => null);

/** Returns the private file system, or null if the browser has none that a database can use. */
async function openStorage() {
  try {
    return 'createSyncAccessHandle' in scope.FileSystemFileHandle.prototype ?
      await scope.navigator.storage.getDirectory() : null;
  } catch (error) {
    return null; // a private tab
  }
}

/** Returns the program's code, from the HTTP cache if that has it; see sw-program.js. */
async function fetchCode() {
  const cached = await fetch('/app/cached-program').then((offer) => offer.ok ? offer.text() : '').then((address) =>
    address ? fetch(address, {cache: 'only-if-cached', mode: 'same-origin', credentials: 'omit'}) : null)
      .catch(() => null);
  const usable = cached && cached.ok && cached.headers.get('Content-Type') === 'application/wasm';
  return usable ? cached : fetch('/app/starling.wasm');
}

/**
 * Returns the program, with its data in its memory; see SplitModule in internal/node/webapp.
 * @param {WebAssembly.Imports} imports
 */
async function load(imports) {
  const [{instance}, data] = await Promise.all([
    WebAssembly.instantiateStreaming(fetchCode(), imports), fetch('/app/starling.data')]);
  if (!data.ok || !data.body) throw new Error(`starling.data: status ${data.status}`);
  const memory = new Uint8Array(/** @type {WebAssembly.Memory} */ (instance.exports.mem).buffer);
  const reader = data.body.getReader();
  for (let at = 0, piece = await reader.read(); !piece.done; piece = await reader.read()) {
    memory.set(piece.value, at);
    at += piece.value.length;
    release(piece.value);
  }
  return instance;
}

/**
 * @param {string} device the device's name
 * @param {string | null} firstSocket the URL that the client opened first when it last ran
 */
async function run(device, firstSocket) {
  const root = await openStorage();
  if (!root) return fail('storage');
  const go = new scope.Go();
  const loading = load(go.importObject);
  // A tab that reloads holds the lock for a moment longer.
  const waiting = setTimeout(() => scope.postMessage({waiting: true}), 1000);
  await scope.navigator.locks.request('profile', async () => {
    clearTimeout(waiting);
    scope.postMessage({locked: true});
    if (firstSocket) openAhead(firstSocket);
    const fs = await mount(root, {pause, release, closed: () => fail('closed'), log: (text) => console.warn(text)});
    Object.assign(scope, {fs, path: {resolve: clean}});
    scope.process.cwd = () => '/';
    go.env = {DEVICE: device, HOME: '/'};
    await go.run(await loading);
    fail('stopped');
  });
}

scope.onmessage = async (/** @type {MessageEvent} */ {data, ports}) => {
  if (data.start) return run(data.start, data.firstSocket).catch((error) => fail('stopped', error));
  const p = await program;
  if (data.connect) p.connect(ports[0]);
  if (data.request) p.fetch(new Exchange(data.request, ports[0]));
  if (data.resume) p.resume();
  if (data.shown) p.shown();
};
