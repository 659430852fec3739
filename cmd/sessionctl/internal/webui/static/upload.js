// Files that wait in the composer, and their upload to the client process.
import {local, report} from './controls.js';
import {askToSend, byId, element, toast} from './dom.js';
import {asLists, on, tab} from './socket.js';
import {transport} from './transport.js';

/** @typedef {{file: File, peer: string, tile: HTMLElement, frame: Promise<string>, cancel?: () => void}} Staged */

/** @type {Staged[]} */
let staged = [];
let stagedChanged = () => {};

const maxAlbumFiles = 32;
const maxAlbumBytes = 48 << 20;

/** @param {() => void} handler called when the open conversation's files change */
export function onStaged(handler) {
  stagedChanged = handler;
}

const waiting = () => staged.filter((s) => s.peer === tab.state.peer && !s.cancel);

export const hasStaged = () => waiting().length > 0;

function show() {
  const tiles = staged.filter((s) => s.peer === tab.state.peer).map((s) => s.tile);
  const shelf = byId('staged');
  if (tiles.length !== shelf.children.length || tiles.some((t) => !t.isConnected)) shelf.replaceChildren(...tiles);
  stagedChanged();
}
on('state', show);

/** @param {Staged[]} done */
function unstage(done) {
  staged = staged.filter((s) => !done.includes(s));
  done.forEach(({tile}) => tile.querySelectorAll('img').forEach((img) => URL.revokeObjectURL(img.src)));
  show();
}

/** @param {File} file */
const isPicture = (file) => /^image\/(jpeg|png|gif|webp)$/.test(file.type);

/**
 * Returns an early frame of a video as a JPEG in base64, or '' if the browser cannot decode one soon.
 * @param {File} file
 * @returns {Promise<string>}
 */
async function firstFrame(file) {
  if (!file.type.startsWith('video/')) return '';
  const video = Object.assign(document.createElement('video'), {muted: true, src: URL.createObjectURL(file)});
  video.onloadedmetadata = () => video.currentTime = Math.min(1, video.duration / 4);
  await new Promise((resolve) => {
    video.onseeked = video.onerror = resolve;
    setTimeout(resolve, 10000);
  });
  const scale = 480 / Math.max(video.videoWidth, video.videoHeight, 480);
  const canvas = Object.assign(document.createElement('canvas'),
    {width: video.videoWidth * scale, height: video.videoHeight * scale});
  const decoded = video.readyState >= video.HAVE_CURRENT_DATA && canvas.width > 0 && canvas.height > 0;
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'));
  if (decoded) context.drawImage(video, 0, 0, canvas.width, canvas.height);
  URL.revokeObjectURL(video.src);
  return decoded ? canvas.toDataURL('image/jpeg').split(',')[1] : '';
}

/** @param {FileList | null} files */
function stage(files) {
  const {peer, canWrite, fileLimit = Infinity} = tab.state;
  if (!peer || !canWrite || !files) return;
  for (const file of Array.from(files)) {
    if (file.size > fileLimit) {
      toast(`${file.name} is larger than ${Math.floor(fileLimit / 2 ** 20)} MiB`);
      continue;
    }
    const remove = element('button', {'class': 'icon', 'aria-label': `Remove ${file.name}`}, '×');
    const face = isPicture(file) ?
      element('img', {loading: 'lazy', src: URL.createObjectURL(file), alt: file.name}) :
      element('bdi', {class: 'name'}, file.name);
    /** @type {Staged} */
    const entry = {file, peer, tile: element('div', {class: 'staged'}, face, remove), frame: firstFrame(file)};
    remove.onclick = () => entry.cancel ? entry.cancel() : unstage([entry]);
    staged.push(entry);
  }
  show();
  byId('text').focus();
}

/**
 * Uploads files with the arguments of their message.
 * @param {import('./socket.js').Args} args
 * @param {File[]} files
 * @param {(xhr: XMLHttpRequest) => void} [watch] called before the request starts
 * @returns {Promise<string>} the error's text, or ''
 */
export function upload(args, files, watch) {
  const query = new URLSearchParams();
  const lists = asLists({...args, file: files.map((f) => f.name), size: files.map((f) => String(f.size))});
  Object.entries(lists).forEach(([name, values]) => values.forEach((value) => query.append(name, value)));
  const body = new FormData();
  body.append('args', query.toString());
  files.forEach((file) => body.append('file', file));
  return new Promise((resolve) => {
    const xhr = transport.upload();
    xhr.open('POST', `${tab.files}upload`);
    xhr.onload = () => resolve(!xhr.getResponseHeader('Starling-Ask') ? xhr.responseText :
      askToSend(xhr.responseText).then((yes) => yes ? upload({...args, agreed: '1'}, files, watch) : 'Not sent'));
    xhr.onabort = () => resolve('Not sent');
    xhr.onerror = () => resolve('The file could not be read');
    if (watch) watch(xhr);
    xhr.send(body);
  });
}

/**
 * Divides files into messages: pictures into albums, in their order, and every other file into its own.
 * @param {Staged[]} entries
 * @returns {Staged[][]}
 */
function intoMessages(entries) {
  /** @type {Staged[][]} */
  const messages = [];
  /** @type {Staged[]} */
  let album = [];
  for (const entry of entries) {
    if (!isPicture(entry.file)) {
      messages.push([entry]);
      continue;
    }
    const bytes = album.reduce((sum, s) => sum + s.file.size, entry.file.size);
    if (album.length === 0 || album.length === maxAlbumFiles || bytes > maxAlbumBytes) {
      album = [];
      messages.push(album);
    }
    album.push(entry);
  }
  return messages;
}

/**
 * Sends the waiting files. The first message carries the text.
 * @param {import('./socket.js').Args} args
 * @returns {Promise<string>} an error's text if the first was not sent, or ''
 */
export async function sendStaged(args) {
  const messages = intoMessages(waiting());
  for (const entry of messages.flat()) entry.cancel = () => unstage([entry]);
  show();
  let first = true;
  for (const message of messages) {
    const entries = message.filter((s) => staged.includes(s));
    if (entries.length === 0) continue;
    const bars = entries.map((s) => s.tile.appendChild(element('progress', {'aria-label': 'Preparing'})));
    const own = {...(first ? args : {peer: args.peer, at: args.at}), thumbnail: await entries[0].frame};
    if (!staged.includes(entries[0])) continue;
    const error = await upload(own, entries.map((s) => s.file), (xhr) => {
      entries.forEach((s) => s.cancel = () => xhr.abort());
      xhr.upload.onprogress = (e) => bars.forEach((bar) => bar.setAttribute('value', String(e.loaded / e.total)));
    });
    if (error) {
      bars.forEach((bar) => bar.remove());
      messages.flat().forEach((s) => s.cancel = undefined);
      show();
      if (first) return error;
      toast(error);
      break;
    }
    unstage(entries);
    first = false;
  }
  return '';
}

const picker = /** @type {HTMLInputElement} */ (byId('picker'));

/**
 * @param {boolean} onePicture
 * @param {(files: FileList) => void} chosen
 */
function pick(onePicture, chosen, fromCamera = false) {
  if (fromCamera) picker.setAttribute('capture', 'environment');
  else picker.removeAttribute('capture');
  Object.assign(picker, {value: '', multiple: !onePicture, accept: onePicture ? 'image/*' : ''});
  picker.onchange = () => picker.files && picker.files.length && chosen(picker.files);
  picker.click();
}

local.attach = () => pick(false, stage);
local.camera = () => pick(true, stage, true);
local.avatar = ({dataset}) => pick(true, async (files) => {
  const error = await upload({avatar: dataset.avatar}, [files[0]]);
  if (error) toast(error);
});

local.import = async (form) => {
  form.setAttribute('aria-busy', 'true');
  report(form, await new Promise((resolve) => {
    const xhr = transport.upload();
    xhr.open('POST', `${tab.files}import`);
    xhr.onload = () => resolve(xhr.responseText);
    xhr.onerror = () => resolve('The file could not be read');
    xhr.send(new FormData(/** @type {HTMLFormElement} */ (form)));
  }));
  form.removeAttribute('aria-busy');
};

addEventListener('paste', (event) => {
  const data = /** @type {ClipboardEvent} */ (event).clipboardData;
  // Spreadsheets put a picture of their cells beside the text.
  if (!data || data.files.length === 0 || data.types.includes('text/html') && data.getData('text/plain')) return;
  event.preventDefault();
  stage(data.files);
});

for (const name of /** @type {const} */ (['dragenter', 'dragover', 'dragleave', 'drop'])) {
  addEventListener(name, (event) => {
    if (!event.dataTransfer || !event.dataTransfer.types.includes('Files')) return;
    event.preventDefault(); // the browser would leave the page to show the file
    const inside = name !== 'drop' && (name !== 'dragleave' || Boolean(event.relatedTarget));
    document.body.toggleAttribute('data-dropping', inside && Boolean(tab.state.canWrite));
    if (name === 'drop') stage(event.dataTransfer.files);
  });
}
