// Keeping the profile: installing the app, persistent storage, and noticing that the browser has erased it.
import {all, byId} from '../static/dom.js';
import {actions, ask, show} from './gate.js';

const agent = navigator.userAgent;
const isIOS = /iPhone|iPad/.test(agent) || /Macintosh/.test(agent) && navigator.maxTouchPoints > 1;
const installed = matchMedia('(display-mode: standalone)').matches || /** @type {any} */ (navigator).standalone;

/** Returns the name under which the account's other devices list this one. */
export function deviceName() {
  const system = /iPhone|iPad|Android|Windows|Mac|Linux(?!.*Android)/.exec(agent);
  return system ? system[0].replace('Android', 'Android phone') : 'Web app';
}

// The mark that this browser has had an account. It is also a cookie, because eviction spares cookies.
const mark = 'starling-account';
// Safari gives an installed app the cookies of the tab, but not its storage. The app therefore has a value of its own.
const isSeparate = installed && (isIOS || /Macintosh.*Version\/.*Safari/.test(agent));
const cookie = `${mark}=${isSeparate ? 'app' : '1'}`;
const markSeconds = 400 * 24 * 60 * 60;

/** The key of the URL that the worker opens ahead of the client; see sockets.js. */
export const firstSocketKey = 'starling-first-socket';

/** @param {boolean} present */
export function markAccount(present) {
  document.cookie = `${cookie}; max-age=${present ? markSeconds : 0}; samesite=strict; secure`;
  if (present) localStorage.setItem(mark, '1');
  else [mark, firstSocketKey].forEach((key) => localStorage.removeItem(key));
}

export const hadAccount = () => document.cookie.includes(cookie) || Boolean(localStorage.getItem(mark));

/** @type {{prompt: () => Promise<unknown>} | null} */
let installPrompt = null;

addEventListener('beforeinstallprompt', (event) => {
  event.preventDefault();
  installPrompt = /** @type {any} */ (event);
  all('[data-gate="install"]').forEach((button) => button.hidden = false);
  byId('gate-manual').hidden = true;
});

addEventListener('appinstalled', () => {
  protectStorage();
  if (actions.continue) actions.continue();
});

actions.install = () => installPrompt && installPrompt.prompt();
actions.protect = async () => {
  if (await protectStorage()) return;
  await ask('install');
  show('');
};

/** Asks the browser not to evict the profile, and returns whether it has agreed. */
export async function protectStorage() {
  const showState = (/** @type {boolean} */ granted) => document.body.dataset.persistent = String(granted);
  showState(await navigator.storage.persisted()); // the request may wait for the user
  const granted = await navigator.storage.persist();
  showState(granted);
  return granted;
}

/** Reports whether the user must install the app before anything else: an iPhone's app does not share a tab's data. */
export const mustInstall = () => isIOS && !installed && !hadAccount();

/** Suggests installing, unless the storage is safe. */
export async function suggestInstalling() {
  if (!installed && !await navigator.storage.persisted()) await ask('install');
}
