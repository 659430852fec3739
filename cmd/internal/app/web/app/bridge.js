// Connects the page to the client's worker, in place of a WebSocket and HTTP.
import {toast, within} from '../static/dom.js';
import {t} from '../static/language.js';
import {transport} from '../static/transport.js';

/** @typedef {import('./exchange.js').FileRequest} FileRequest */

/** The part of WebSocket that the page uses, on a message port. */
class PortSocket {
  /** @param {Worker} worker */
  constructor(worker) {
    const {port1, port2} = new MessageChannel();
    this.port = port1;
    this.onopen = () => {};
    /** @type {(event: MessageEvent) => void} */
    this.onmessage = () => {};
    /** @type {(event: {code: number}) => void} */
    this.onclose = () => {};
    port1.onmessage = (event) => typeof event.data === 'string' ? this.onmessage(event) : this.closed(event.data);
    worker.postMessage({connect: true}, [port2]);
    queueMicrotask(() => this.onopen());
  }

  /** @param {string} text */
  send(text) {
    this.port.postMessage(text);
  }

  close() {
    this.port.postMessage(null);
  }

  /** @param {number} code */
  closed(code) {
    this.port.close();
    this.onclose({code});
  }
}

/**
 * Encodes a form as multipart without reading its files. The server takes their names from the first field.
 * @param {FormData} form
 * @param {string} boundary
 */
function multipart(form, boundary) {
  /** @type {BlobPart[]} */
  const parts = [];
  form.forEach((value, name) => {
    parts.push(`--${boundary}\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n`, value, '\r\n');
  });
  return new Blob([...parts, `--${boundary}--\r\n`]);
}

/** The part of XMLHttpRequest that the page uses. A service worker would report neither progress nor an abort. */
class PortUpload {
  /** @param {Worker} worker */
  constructor(worker) {
    this.worker = worker;
    this.channel = new MessageChannel();
    this.method = '';
    this.url = '';
    this.responseText = '';
    /** @type {Record<string, string>} */
    this.headers = {};
    this.upload = {onprogress: /** @type {(event: {loaded: number, total: number}) => void} */ (() => {})};
    this.onload = this.onabort = this.onerror = () => {};
  }

  /**
   * @param {string} method
   * @param {string} url
   */
  open(method, url) {
    Object.assign(this, {method, url});
  }

  /** @param {FormData} form */
  send(form) {
    const {port1, port2} = this.channel;
    const boundary = crypto.randomUUID();
    const body = multipart(form, boundary);
    const decoder = new TextDecoder();
    let status = 0;
    port1.onmessage = ({data}) => {
      if (data.read) this.upload.onprogress({loaded: data.read, total: body.size});
      if (data.status) ({status, headers: this.headers} = data);
      if (data.piece) {
        this.responseText += decoder.decode(data.piece, {stream: true});
        port1.postMessage('more');
      }
      if (!data.end) return;
      port1.close();
      if (status === 200) this.onload();
      else this.onerror();
    };
    /** @type {FileRequest} */
    const request = {method: this.method, url: this.url, body,
      headers: [['Content-Type', `multipart/form-data; boundary=${boundary}`]]};
    this.worker.postMessage({request}, [port2]);
  }

  abort() {
    this.channel.port1.onmessage = null;
    this.channel.port1.postMessage('cancel');
    this.onabort();
  }

  /** @param {string} name in its canonical form */
  getResponseHeader(name) {
    return this.headers[name] || null;
  }
}

/**
 * Returns the file name in a header Content-Disposition, as Go writes it.
 * @param {string} header
 */
function fileNameOf(header) {
  const [, encoded, quoted, bare] = /filename(?:\*=utf-8''(\S+)|="(.*)"|=(\S+))/.exec(header) || [];
  return encoded ? decodeURIComponent(encoded) : (quoted || bare || 'file').replace(/\\(.)/g, '$1');
}

const keepDownloadMs = 60 * 1000;

/**
 * Saves a file. Browsers bypass the service worker for a download, so it goes through a blob, of a type that no
 * browser displays.
 * @param {string} url
 */
async function save(url) {
  const slow = setTimeout(() => toast(t('Downloading…')), 500);
  const response = await fetch(url);
  const blob = await response.blob().finally(() => clearTimeout(slow));
  if (response.status === 204) return; // the server has told the user why
  if (!response.ok) throw new Error(`status ${response.status}`);
  const link = document.createElement('a');
  link.href = URL.createObjectURL(blob.slice(0, blob.size, 'application/octet-stream'));
  link.download = fileNameOf(response.headers.get('Content-Disposition') || '');
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), keepDownloadMs);
}

/** @param {Worker} worker */
export function connectPage(worker) {
  transport.socket = () => /** @type {any} */ (new PortSocket(worker));
  transport.upload = () => /** @type {any} */ (new PortUpload(worker));
  navigator.serviceWorker.addEventListener('message', ({data, ports}) => {
    if (data.request) worker.postMessage(data, [...ports]);
    const {controller} = navigator.serviceWorker;
    if (data.keepAwake && controller) controller.postMessage('awake');
  });
  addEventListener('click', (event) => {
    const link = within(event, 'a[href^="/f/"]');
    if (!link) return;
    event.preventDefault();
    save(link.getAttribute('href') || '').catch(() => toast(t('The file could not be saved')));
  }, true);
  const resume = () => document.hidden || worker.postMessage({resume: true});
  const {connection} = /** @type {any} */ (navigator);
  if (connection) connection.addEventListener('change', resume);
  addEventListener('online', resume);
  document.addEventListener('visibilitychange', resume);
  document.addEventListener('resume', resume);
}
