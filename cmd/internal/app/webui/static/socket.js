// The connection to the client process: admission, requests, and commands.
import {askToSend, clear, patch, reformatTimes} from './dom.js';
import {chooseLanguage, language, t} from './language.js';
import {transport} from './transport.js';

/** @typedef {Record<string, string | string[] | undefined>} Args */

/**
 * What the server says about this tab after each rendering.
 * @typedef {object} State
 * @property {string} screen start, main or ended
 * @property {string} [step] of the screen start
 * @property {string} [pane]
 * @property {string} [theme]
 * @property {string} [peer] the open conversation
 * @property {string} [type]
 * @property {string} [draft]
 * @property {string} [reply]
 * @property {string} [edit]
 * @property {number} [unread]
 * @property {number} [fileLimit]
 * @property {boolean} [marked]
 * @property {boolean} [canWrite]
 * @property {boolean} [panel]
 * @property {boolean} [spelling]
 * @property {boolean} [helpKey] the key ? opens the list of shortcuts
 * @property {{count: string, older: boolean, newer: boolean}} [found] by the search of the chat
 * @property {boolean} [selecting]
 * @property {boolean} [uploading]
 * @property {boolean} [ringsOnlyHere] no desktop plays the ringtone
 * @property {string} [place] a token for the browser's history
 * @property {string} [home] that of the list of chats
 */

/** The newest state, and the prefix of this tab's file URLs. */
export const tab = {state: /** @type {State} */ ({screen: ''}), files: ''};

/** @type {Record<string, ((value: any) => void)[]>} */
const handlers = {};

/**
 * Registers a handler for a command of the server, or for "patching" and "patched", which surround each update.
 * @param {string} name
 * @param {(value: any) => void} handler
 */
export function on(name, handler) {
  handlers[name] = [...(handlers[name] || []), handler];
}

/**
 * @param {string} name
 * @param {unknown} [value]
 */
function emit(name, value) {
  (handlers[name] || []).forEach((handler) => handler(value));
}

/** @type {WebSocket | null} */
let socket = null;
let counter = 0;

/** @type {Map<number, {text: string, repeat: boolean, resolve: (error: string, ask?: boolean) => void}>} */
const pending = new Map();

/**
 * @param {Args} args
 * @returns {Record<string, string[]>}
 */
export function asLists(args) {
  /** @type {Record<string, string[]>} */
  const lists = {};
  for (const [name, value] of Object.entries(args)) {
    if (value !== undefined) lists[name] = Array.isArray(value) ? value : [value];
  }
  return lists;
}

/**
 * Runs an action on the server. A message, which has an ID, and a draft are sent again after a reconnection.
 * @param {string} action
 * @param {Args} [args]
 * @returns {Promise<string>} the error's text, or '' for success
 */
export function request(action, args = {}) {
  followZone();
  return new Promise((resolve) => {
    const text = JSON.stringify({n: ++counter, do: action, args: asLists(args)});
    const repeat = action === 'send' || action === 'draft';
    if (!socket && !repeat) return resolve(t('Starling is not connected, so that was not done'));
    pending.set(counter, {text, repeat, resolve: (error, ask) => resolve(!ask ? error :
      askToSend(error).then((yes) => yes ? request(action, {...args, agreed: '1'}) : t('Not sent')))});
    if (socket) socket.send(text);
  });
}

const currentZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;
let zone = currentZone();

/** Notices a change of the time zone, for which browsers have no event. */
function followZone() {
  if (zone === currentZone()) return;
  zone = currentZone();
  reformatTimes();
  request('zone', {name: zone});
}

setInterval(followZone, 60 * 1000);
document.addEventListener('visibilitychange', followZone);

/** @param {{n: number, error: string, ask?: boolean}} done */
function finish({n, error, ask}) {
  const waiting = pending.get(n);
  pending.delete(n);
  if (waiting) waiting.resolve(error, ask);
}

const storedKey = 'starling-page-key';
let lastPeer = '';

on('done', finish);
on('language', chooseLanguage);
on('hello', (files) => tab.files = files);
on('rekey', (key) => localStorage.setItem(storedKey, key));
on('state', (state) => {
  tab.state = state;
  if (state.screen !== 'ended') lastPeer = state.peer || '';
});

/** @param {MessageEvent<string>} event */
function receive(event) {
  const {patches = [], commands = []} = JSON.parse(event.data);
  emit('patching');
  const added = patches.flatMap(patch);
  for (const {name, value} of commands) emit(name, value);
  emit('patched', added);
}

/**
 * Applies patches that the page has made itself.
 * @param {import('./dom.js').Patch[]} patches
 */
export function patchLocally(patches) {
  emit('patching');
  emit('patched', patches.flatMap(patch));
}

// Close codes of the server: the page key is unknown, or the process is ending.
const unknownKey = 4001;
const dismissed = [unknownKey, 4002];

/** Connects, unless the page is connected. */
function connect() {
  if (socket) return;
  const opening = transport.socket();
  opening.onopen = () => {
    if (socket) return opening.close();
    socket = opening;
    socket.send(JSON.stringify({key: localStorage.getItem(storedKey), zone, args: {peer: [lastPeer]},
      browserLanguage: language.browser, chosenLanguage: language.chosen}));
    pending.forEach(({text}) => opening.send(text));
  };
  opening.onmessage = receive;
  opening.onclose = ({code}) => {
    if (socket && socket !== opening) return;
    const interrupted = socket && !dismissed.includes(code);
    socket = null;
    const error = t('The connection was interrupted, so your last action may not have been done');
    pending.forEach(({repeat}, n) => repeat || finish({n, error}));
    clear();
    emit('state', {screen: 'ended'});
    if (interrupted) setTimeout(connect, 300);
    if (code === unknownKey && location.hostname === '127.0.0.1') goToPrivateAddress();
  };
}

/** Leaves for the page's other address, where this browser may have the key. */
async function goToPrivateAddress() {
  const address = await (await fetch('/private', {method: 'POST'})).text();
  if (address) location.replace(address);
}

/** Trades a launch code in the address for the page key, and connects. */
export async function start() {
  const code = location.hash.slice(1);
  if (code) {
    history.replaceState(null, '', '/');
    const key = await (await fetch('/key', {method: 'POST', body: code})).text();
    if (key) localStorage.setItem(storedKey, key);
  }
  connect();
}

// A new process admits a new tab, whose key then also revives this one.
addEventListener('storage', connect);
addEventListener('hashchange', () => location.hash && start());
