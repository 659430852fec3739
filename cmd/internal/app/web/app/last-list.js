// The list of chats as it was last drawn, which the page shows while the client starts. Taps wait for the client.
//
// It is encrypted under a key that is replaced with each change, and stored apart from it. A profile with a password
// has none, and the text of a disappearing message is left out.
import {all, byId} from '../static/dom.js';
import {t} from '../static/language.js';
import {on, patchLocally, tab} from '../static/socket.js';

/** @typedef {{theme: string, patches: import('../static/dom.js').Patch[]}} LastList */

const cacheName = 'last-list';
const maxRows = 20;
const mode = {name: 'AES-GCM', iv: new Uint8Array(12)}; // each key encrypts once

/** @param {BufferSource} bytes */
const importKey = (bytes) => crypto.subtle.importKey('raw', bytes, 'AES-GCM', false, ['encrypt', 'decrypt']);

/** A document in which copies load no pictures. */
const inert = document.implementation.createHTMLDocument();

/** @param {HTMLElement} part */
function htmlOf(part) {
  const copy = inert.importNode(part, true);
  copy.removeAttribute('aria-current');
  copy.removeAttribute('aria-busy');
  copy.removeAttribute('style'); // a gesture leaves one, which the page's policy refuses in HTML
  if (copy.dataset.can) copy.dataset.can = copy.dataset.can.replace('open', '');
  for (const fleeting of all('[data-fleeting]', copy)) fleeting.textContent = '';
  // Only the client can serve a picture.
  for (const picture of all('img', copy)) {
    picture.replaceWith(Object.assign(document.createElement('span'), {className: 'avatar muted'}));
  }
  return copy.outerHTML;
}

/**
 * @param {string} id
 * @returns {import('../static/dom.js').Patch}
 */
function patchOf(id) {
  const parts = /** @type {HTMLElement[]} */ (Array.from(byId(id).children)).slice(0, maxRows);
  const entries = parts.map((part, i) => [part.dataset.peer || `last ${i}`, htmlOf(part)]);
  return {id, keys: entries.map(([key]) => key), html: Object.fromEntries(entries)};
}

/**
 * The list as JSON, or '' for none: as it should be stored, and as it is.
 * @type {{wanted: string, stored: string | null}}
 */
const text = {wanted: '', stored: null};
let storing = Promise.resolve();

async function store() {
  const {wanted} = text;
  if (wanted === text.stored) return;
  text.stored = wanted;
  if (!wanted) return void await caches.delete(cacheName);
  const key = crypto.getRandomValues(new Uint8Array(32));
  const sealed = await crypto.subtle.encrypt(mode, await importKey(key), new TextEncoder().encode(wanted));
  const cache = await caches.open(cacheName);
  await Promise.all([cache.put('/key', new Response(key)), cache.put('/list', new Response(sealed))]);
}

/** @param {LastList | null} list */
function keep(list) {
  text.wanted = list ? JSON.stringify(list) : '';
  storing = storing.then(store).catch(() => void caches.delete(cacheName)); // the storage is full
}

/** Whether the client has drawn the list. */
let live = false;

on('listed', (/** @type {boolean} */ mayKeep) => {
  live = true;
  document.body.toggleAttribute('data-updating', false);
  keep(mayKeep ? {theme: tab.state.theme || '', patches: ['side', 'list', 'menus'].map(patchOf)} : null);
});

on('state', ({screen}) => {
  if (screen !== 'start') return;
  if (!live) patchLocally(['side', 'list', 'menus'].map((id) => ({id, keys: [], html: {}})));
  live = true;
  keep(null);
});

/** @returns {Promise<LastList | null>} */
export async function readLastList() {
  try {
    const [key, sealed] = await Promise.all(['/key', '/list'].map(async (name) =>
      /** @type {Response} */ (await caches.match(name, {cacheName})).arrayBuffer()));
    return JSON.parse(new TextDecoder().decode(await crypto.subtle.decrypt(mode, await importKey(key), sealed)));
  } catch (error) {
    return null; // there is none, or the app ended between the two writes
  }
}

/**
 * Shows a list, unless the client has been faster.
 * @param {LastList | null} list
 * @returns {boolean} whether it did
 */
export function showLastList(list) {
  if (!list || tab.state.screen) return false;
  document.documentElement.dataset.theme = list.theme;
  Object.assign(document.body.dataset, {screen: 'main', pane: 'list', updating: ''});
  document.body.style.setProperty('--updating', JSON.stringify(t('Updating…')));
  patchLocally(list.patches);
  return true;
}
