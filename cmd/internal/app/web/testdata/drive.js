// Lets test/browser operate the page in any browser: it fetches one step at a time from the test, and runs it.
import {all, byId} from '../static/dom.js';
import {on, request, tab} from '../static/socket.js';
import {stage} from '../static/staged.js';
import {upload} from '../static/upload.js';

/** The longest time that the client has taken to answer since the step "stall". */
let stall = 0;
/** When the page first showed a list of chats, and the client's own. */
const listed = {last: 0, live: 0};
let chosen = new File([], '');

on('patched', () => listed.last = listed.last || (document.querySelector('#list .row') ? performance.now() : 0));
on('unread', () => listed.live = listed.live || performance.now());

const sleep = (/** @type {number} */ ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function watchClient() {
  for (;;) {
    const asked = performance.now();
    await request('saved');
    stall = Math.max(stall, performance.now() - asked);
    await sleep(100);
  }
}

/** @param {string} selector */
const visible = (selector) => all(selector, document.querySelector('dialog[open]') || document)
    .filter((e) => e.offsetParent && getComputedStyle(e).visibility === 'visible');

/** @type {Record<string, (...args: string[]) => unknown>} */
const steps = {
  sees: (text) => document.body.innerText.includes(text),
  text: () => document.body.innerText,
  online: () => !document.body.innerText.includes('You are offline'),
  has: (selector) => Boolean(document.querySelector(selector)),
  press(name) {
    const button = visible('button').find((b) => b.getAttribute('aria-label') === name || b.innerText.includes(name));
    if (button) button.click();
    return Boolean(button);
  },
  fill(selector, value) {
    const [field] = visible(selector);
    return Boolean(field) && Object.assign(field, {value}).dispatchEvent(new Event('input', {bubbles: true}));
  },
  picture: () => all('.picture img').some((img) => /** @type {HTMLImageElement} */ (img).naturalWidth === 900),
  go(url) {
    setTimeout(() => location.assign(url));
    return true;
  },
  listed: (kind) => kind === 'live' ? listed.live : listed.last,
  live: () => listed.live > 0,
  watch: () => Boolean(watchClient()),
  stall() {
    const longest = stall;
    stall = 0;
    return longest;
  },
  async choose(url) {
    chosen = new File([await (await fetch(url)).blob()], 'large.bin');
    return true;
  },
  stagePhotos(count) {
    stage(Array.from({length: Number(count)}, (_, i) => new File([chosen], `photo ${i}.jpg`, {type: 'image/jpeg'})));
    return true;
  },
  upload: () => upload({peer: tab.state.peer, id: crypto.randomUUID()}, [chosen]),
  async download() {
    const {body} = await fetch(String(all('a.doc').slice(-1)[0].getAttribute('href')));
    const reader = /** @type {ReadableStream} */ (body).getReader();
    let bytes = 0;
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) bytes += piece.value.length;
    return bytes;
  },
};

async function run() {
  // The first page reloads once the app is stored, and would take a step with it.
  const {dataset} = byId('gate');
  while (/loading/.test(dataset.show || '') && !navigator.serviceWorker.controller) await sleep(50);
  if (dataset.show === 'downloading') return;
  for (;;) {
    const {id, step: [name, ...args]} = await (await fetch('/drive/next', {method: 'POST'})).json();
    const result = await Promise.resolve().then(() => steps[name](...args)).catch(String);
    await fetch(`/drive/result?id=${id}`, {method: 'POST', body: JSON.stringify(result)});
  }
}

run().catch(() => {}); // the page is leaving
