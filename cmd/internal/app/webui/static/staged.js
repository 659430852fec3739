// Files that wait in the composer, and the messages that they become.
import {stayAwake} from './awake.js';
import {byId, confirm, element, toast} from './dom.js';
import {t} from './language.js';
import {isPicture, mayBePicture, reducePicture} from './pictures.js';
import {clock} from './player.js';
import {on, tab} from './socket.js';
import {transport} from './transport.js';
import {upload} from './upload.js';
import {canShrink, inspectVideo, shrinkVideo} from './videos.js';

/**
 * @typedef {object} Staged
 * @property {File} original
 * @property {File} file the form that is sent by default
 * @property {string} thumbnail a JPEG in base64, or ''
 * @property {string} peer
 * @property {HTMLElement} tile
 * @property {Promise<void>} ready file and thumbnail are final afterwards
 * @property {AbortController} removal
 * @property {boolean} [sending]
 * @property {() => void} [abort] ends its upload
 */

/** @type {Staged[]} */
let staged = [];
let stagedChanged = () => {};

const maxAlbumFiles = 32;
const maxAlbumBytes = 48 << 20;

const originals = /** @type {HTMLInputElement} */ (byId('originals').querySelector('input'));

/** @param {() => void} handler called when the open conversation's files change */
export function onStaged(handler) {
  stagedChanged = handler;
}

const waiting = () => staged.filter((s) => s.peer === tab.state.peer && !s.sending);

export const hasStaged = () => waiting().length > 0;

function show() {
  const tiles = staged.filter((s) => s.peer === tab.state.peer).map((s) => s.tile);
  const shelf = byId('staged');
  if (tiles.length !== shelf.children.length || tiles.some((t) => !t.isConnected)) shelf.replaceChildren(...tiles);
  byId('originals').hidden = !waiting().some((s) => mayBePicture(s.original) && s.file !== s.original);
  if (staged.length === 0) originals.checked = false;
  stagedChanged();
}
on('state', show);

/** @param {Staged[]} done */
function unstage(done) {
  staged = staged.filter((s) => !done.includes(s));
  for (const {tile, removal} of done) {
    removal.abort();
    tile.querySelectorAll('img').forEach((img) => URL.revokeObjectURL(img.src));
  }
  show();
}

/** @param {Uint8Array} bytes */
const toBase64 = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));

const fileLimit = () => tab.state.fileLimit || Infinity;

/** @param {File} file */
const tooLarge = (file) =>
  t('{file} is larger than {limit} MiB', {file: file.name, limit: Math.floor(fileLimit() / 2 ** 20)});

/** @param {Staged} entry */
const addBar = (entry) => entry.tile.appendChild(element('progress', {'aria-label': t('Preparing')}));

/**
 * Offers a smaller copy of a video that is too large, and makes it.
 * @param {Staged} entry
 * @param {number} seconds
 */
async function offerToShrink(entry, seconds) {
  const text = t('{file} is larger than {limit} MiB, the limit of these servers.',
      {file: entry.original.name, limit: Math.floor(fileLimit() / 2 ** 20)}) + '\n' +
    t('Making a smaller copy takes as long as the video ({length}). Keep Starling open meanwhile.',
        {length: clock(seconds)});
  if (!await confirm(t('Send a smaller copy?'), text, t('Don’t send'), t('Make it smaller'))) return unstage([entry]);
  const bar = addBar(entry);
  stayAwake(entry, true);
  const copy = await shrinkVideo(entry.original, fileLimit(), entry.removal.signal,
      (share) => bar.setAttribute('value', String(share)));
  stayAwake(entry, false);
  bar.remove();
  if (copy) Object.assign(entry, {file: copy});
}

/**
 * Makes the thumbnail and the smaller form of a file.
 * @param {Staged} entry
 */
async function prepare(entry) {
  const {original} = entry;
  const video = original.type.startsWith('video/') ? await inspectVideo(original) : null;
  const picture = mayBePicture(original) ? await reducePicture(original) : null;
  const thumbnail = video && video.thumbnail || picture && picture.thumbnail;
  const bytes = new Uint8Array(await (thumbnail || new Blob()).arrayBuffer());
  Object.assign(entry, {file: picture ? picture.file : original, thumbnail: toBase64(bytes)});
  if (!staged.includes(entry)) return;
  if (thumbnail && picture) {
    entry.tile.children[0].replaceWith(element('img', {src: URL.createObjectURL(thumbnail), alt: original.name}));
  }
  if (video && original.size > fileLimit() && canShrink(video.seconds, fileLimit())) {
    await offerToShrink(entry, video.seconds);
  }
  if (staged.includes(entry) && entry.file.size > fileLimit()) {
    toast(tooLarge(original));
    unstage([entry]);
  }
  show();
}

/** @param {Iterable<File> | null} files */
export function stage(files) {
  const {peer, canWrite} = tab.state;
  if (!peer || !canWrite || !files) return;
  for (const file of Array.from(files)) {
    const remove = element('button', {'class': 'icon', 'aria-label': t('Remove {name}', {name: file.name})}, '×');
    const tile = element('div', {class: 'staged', translate: 'no'},
        element('bdi', {class: 'name'}, file.name), remove);
    /** @type {Staged} */
    const entry = {original: file, file, thumbnail: '', peer, tile, ready: Promise.resolve(),
      removal: new AbortController()};
    remove.onclick = () => entry.abort ? entry.abort() : unstage([entry]);
    staged.push(entry);
    entry.ready = prepare(entry);
  }
  show();
  byId('text').focus();
}

/** @typedef {{entries: Staged[], files: File[]}} Message */

/**
 * Divides files into messages: pictures into albums, in their order, and every other file into its own.
 * @param {Staged[]} entries
 * @param {boolean} unscaled
 * @returns {Message[]}
 */
function intoMessages(entries, unscaled) {
  /** @type {Message[]} */
  const messages = [];
  /** @type {Message | null} */
  let album = null;
  for (const entry of entries) {
    const file = unscaled && mayBePicture(entry.original) ? entry.original : entry.file;
    if (!isPicture(file)) {
      messages.push({entries: [entry], files: [file]});
      continue;
    }
    if (!album || album.files.length === maxAlbumFiles ||
        album.files.reduce((sum, f) => sum + f.size, file.size) > maxAlbumBytes) {
      album = {entries: [], files: []};
      messages.push(album);
    }
    album.entries.push(entry);
    album.files.push(file);
  }
  return messages;
}

/**
 * Uploads a message, without the files that the user has removed meanwhile.
 * @param {Message} message
 * @param {import('./socket.js').Args} args
 * @returns {Promise<string>} the error's text, or ''
 */
async function uploadMessage(message, args) {
  const entries = message.entries.filter((s) => staged.includes(s));
  const files = message.files.filter((_, i) => entries.includes(message.entries[i]));
  if (entries.length === 0) return args.text ? t('Not sent') : '';
  const bars = entries.map(addBar);
  const error = await upload({...args, thumbnail: entries.map((s) => s.thumbnail)}, files, (xhr) => {
    entries.forEach((s) => s.abort = () => xhr.abort());
    xhr.upload.onprogress = (e) => bars.forEach((bar) => bar.setAttribute('value', String(e.loaded / e.total)));
  });
  bars.forEach((bar) => bar.remove());
  if (!error) unstage(entries);
  return error;
}

/**
 * Sends files, and keeps each message until the client has it. The first message carries the text.
 * @param {Staged[]} entries
 * @param {boolean} unscaled
 * @param {import('./socket.js').Args} args
 * @returns {Promise<string>} an error's text if the first was not sent, or ''
 */
async function sendEntries(entries, unscaled, args) {
  const firstID = String(args.id);
  await transport.keep({id: firstID, args, files: [], pending: entries.map((s) => s.original.name)});
  await Promise.all(entries.map((s) => s.ready));
  const messages = intoMessages(entries.filter((s) => staged.includes(s)), unscaled);
  const unsent = messages.map(({entries, files}, i) => {
    const id = i === 0 ? firstID : crypto.randomUUID();
    const own = i === 0 ? args : {peer: args.peer, at: args.at, id};
    // The browser's copy of a video has no metadata, although the client cannot tell that of WebM.
    const agreed = entries[0].file !== entries[0].original && !mayBePicture(entries[0].original) ? '1' : undefined;
    const continues = i > 0 && isPicture(files[0]) && isPicture(messages[i - 1].files[0]) ? '1' : undefined;
    return {id, files, args: {...own, agreed, continues, thumbnail: entries.map((s) => s.thumbnail)}};
  });
  try {
    for (const message of unsent) await transport.keep(message);
    for (const [i, message] of messages.entries()) {
      const error = await uploadMessage(message, unsent[i].args);
      if (error && i === 0) return error;
      if (error) {
        toast(error);
        break;
      }
      await transport.drop(unsent[i].id);
    }
    return messages.length === 0 ? t('Not sent') : '';
  } finally {
    for (const id of [firstID, ...unsent.map((message) => message.id)]) transport.drop(id);
  }
}

/**
 * Sends the waiting files.
 * @param {import('./socket.js').Args} args
 * @returns {Promise<string>} an error's text if the first message was not sent, or ''
 */
export async function sendStaged(args) {
  const entries = waiting();
  const unscaled = originals.checked;
  entries.forEach((s) => s.sending = true);
  show();
  stayAwake(entries, true);
  const error = await sendEntries(entries, unscaled, args);
  stayAwake(entries, false);
  entries.forEach((s) => Object.assign(s, {sending: false, abort: undefined}));
  show();
  return error;
}
