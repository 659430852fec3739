// What the user has sent or recorded, until the client has it. A phone can end the app at any moment.
//
// The records are in Cache Storage, encrypted under a key from the profile. The next start sends them, or says what
// was lost.
import {addToDraft} from '../static/composer.js';
import {confirm, toast} from '../static/dom.js';
import {isolate, t} from '../static/language.js';
import {on, request} from '../static/socket.js';
import {transport} from '../static/transport.js';
import {upload} from '../static/upload.js';
import {restoreTake} from '../static/voice.js';

/** @typedef {import('../static/upload.js').Unsent} Unsent */

const cacheName = 'unsent';
/** Of larger files only the names are kept: a copy would delay their message by as long as it protects it. */
const maxKeptBytes = 24 << 20;
const nonceBytes = 12;

/** @type {Promise<CryptoKey> | null} */
let key = null;
on('unsent-key', (/** @type {string} */ text) => {
  const bytes = Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
  key = crypto.subtle.importKey('raw', bytes, 'AES-GCM', false, ['encrypt', 'decrypt']);
});

/** @type {Promise<unknown>} */
let queue = Promise.resolve();

/**
 * Runs changes in the order of their calls. One that fails, for lack of space, must not keep a message from being sent.
 * @param {(cache: Cache) => Promise<unknown>} change
 */
const inTurn = (change) => queue = queue.then(() => caches.open(cacheName)).then(change).then(() => {}, () => {});

/**
 * Returns a nonce and the ciphertext of a line of JSON, followed by the files.
 * @param {Unsent} unsent
 * @param {CryptoKey} secret
 */
async function seal(unsent, secret) {
  const tooLarge = unsent.files.reduce((sum, file) => sum + file.size, 0) > maxKeptBytes;
  const files = tooLarge ? [] : unsent.files;
  const head = {...unsent, at: Date.now(), files: files.map(({name, size}) => ({name, size})),
    pending: tooLarge ? unsent.files.map((file) => file.name) : unsent.pending};
  const iv = crypto.getRandomValues(new Uint8Array(nonceBytes));
  const plain = await new Blob([JSON.stringify(head), '\n', ...files]).arrayBuffer();
  return new Blob([iv, await crypto.subtle.encrypt({name: 'AES-GCM', iv}, secret, plain)]);
}

/**
 * @param {ArrayBuffer} sealed
 * @param {CryptoKey} secret
 * @returns {Promise<Unsent & {at: number}>}
 */
async function unseal(sealed, secret) {
  const iv = sealed.slice(0, nonceBytes);
  const plain = new Uint8Array(await crypto.subtle.decrypt({name: 'AES-GCM', iv}, secret, sealed.slice(nonceBytes)));
  let at = plain.indexOf('\n'.charCodeAt(0)) + 1;
  const head = JSON.parse(new TextDecoder().decode(plain.subarray(0, at)));
  const files = [];
  for (const {name, size} of head.files) {
    files.push(new File([plain.subarray(at, at + size)], name));
    at += size;
  }
  return {...head, files};
}

transport.keep = async (unsent) => {
  await inTurn(async (cache) => key && cache.put(`/${unsent.id}`, new Response(await seal(unsent, await key))));
};

transport.drop = async (id) => {
  await inTurn((cache) => cache.delete(`/${id}`));
};

/**
 * Opens the conversation of a message that cannot be sent, says so, and gives its text back.
 * @param {Unsent} unsent
 * @param {string} why
 */
async function reportLoss({args, files, pending}, why) {
  const names = pending || files.map((file) => file.name);
  await request('open', {peer: args.peer});
  if (args.text) addToDraft(String(args.peer), String(args.text));
  const advice = names.length === 1 ? t('Attach it again.') : t('Attach them again.');
  const draft = args.text ? ` ${t('Your text is in the draft.')}` : '';
  const text = `${why}: ${names.map(isolate).join(', ')}\n${advice}${draft}`;
  await confirm(t('A message was not sent'), text, '', t('OK'));
}

/** @param {Unsent} unsent */
async function resume(unsent) {
  if (unsent.seconds !== undefined) {
    restoreTake(unsent);
    await request('open', {peer: unsent.args.peer});
    return toast(t('This recording has not been sent'));
  }
  // The client ignores a message whose ID it has.
  const error = unsent.pending ? t('Starling was closed while it prepared this') :
    await upload(unsent.args, unsent.files);
  if (error) await reportLoss(unsent, error);
  await transport.drop(unsent.id);
}

async function resumeAll() {
  const cache = await caches.open(cacheName);
  const names = await cache.keys();
  if (await request('unsent.key') || !key) return;
  const found = [];
  for (const name of names) {
    const sealed = await /** @type {Response} */ (await cache.match(name)).arrayBuffer();
    const unsent = await unseal(sealed, await key).catch(() => null);
    if (unsent) found.push(unsent);
    else await cache.delete(name); // of another profile
  }
  for (const unsent of found.sort((a, b) => a.at - b.at)) await resume(unsent);
}

let open = false;

on('state', ({screen}) => {
  if (screen === 'main' && !open) resumeAll().catch(() => {}); // the next start tries again
  if (screen !== 'main') key = null;
  open = screen === 'main';
});
