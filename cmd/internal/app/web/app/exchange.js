// Requests for the page's file URLs, between the page or the service worker and the client's worker.
//
// Each has a message port. The worker sends {read} while it consumes the body, then {status, headers}, pieces of the
// body, and {end}. The other side sends 'more' for each piece that it has taken, or 'cancel'.
import {release} from './memory.js';

/** @typedef {{method: string, url: string, headers: [string, string][], body?: Blob}} FileRequest */

const readBytes = 1 << 20;
const piecesInFlight = 16;

/** The worker's side of one request. Its methods are called from page_js.go. */
export class Exchange {
  /**
   * @param {FileRequest} request
   * @param {MessagePort} port
   */
  constructor({method, url, headers, body = new Blob()}, port) {
    this.method = method;
    this.url = url;
    this.headers = headers;
    this.body = body;
    this.port = port;
    this.offset = 0;
    this.buffered = new Uint8Array();
    this.credit = piecesInFlight;
    this.cancelled = false;
    /** Bytes that the response has announced and not yet delivered. */
    this.missing = 0;
    /** @type {(() => void) | null} */
    this.onCancel = null;
    this.wake = () => {};
    port.onmessage = ({data}) => {
      this.credit++;
      this.wake();
      if (data !== 'cancel') return;
      this.interrupt();
      if (this.onCancel) this.onCancel();
    };
  }

  /** Makes reads and writes fail, including one that waits. */
  interrupt() {
    this.cancelled = true;
    this.wake();
  }

  /**
   * Returns the next bytes of the request's body, and none at its end.
   * @param {number} most
   * @returns {Uint8Array | Promise<Uint8Array>}
   */
  read(most) {
    if (this.cancelled) return Promise.reject(new Error('cancelled'));
    if (this.buffered.length === 0 && this.offset < this.body.size) return this.fill().then(() => this.read(most));
    const piece = this.buffered.subarray(0, most);
    this.buffered = this.buffered.subarray(piece.length);
    return piece;
  }

  async fill() {
    release(new Uint8Array(this.buffered.buffer));
    this.buffered = new Uint8Array(await this.body.slice(this.offset, this.offset + readBytes).arrayBuffer());
    if (this.buffered.length === 0) throw new Error('the file has changed');
    this.offset += this.buffered.length;
    this.port.postMessage({read: this.offset});
  }

  /**
   * @param {number} status
   * @param {Record<string, string>} headers
   */
  respond(status, headers) {
    this.missing = Number(headers['Content-Length'] || 0);
    this.port.postMessage({status, headers});
  }

  /** @param {Uint8Array} piece */
  async write(piece) {
    while (this.credit === 0 && !this.cancelled) await new Promise((resolve) => this.wake = () => resolve(undefined));
    if (this.cancelled) throw new Error('cancelled');
    this.credit--;
    this.missing -= piece.length;
    this.port.postMessage({piece}, [piece.buffer]);
  }

  end() {
    this.port.postMessage({end: this.missing > 0 || this.cancelled ? 'truncated' : 'complete'});
  }
}
