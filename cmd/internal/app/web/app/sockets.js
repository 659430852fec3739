// Opens the client's WebSockets. The one to its guard is opened while the program compiles, to save three round trips.

/** @typedef {{socket: WebSocket, dialMs: number}} Dialed dialMs is 0 until the socket is open. */

/** A node closes a connection that has not begun its handshake after 5 s. */
const usableMs = 3500;
const maxAttempts = 3;

/** @type {(Dialed & {url: string}) | null} */
let ahead = null;

/**
 * @param {string} url
 * @returns {Dialed | null}
 */
function dial(url) {
  // Browsers delay new sockets after many failures. Loopback works without a network.
  if (!navigator.onLine && url.startsWith('wss:')) return null;
  try {
    const began = performance.now();
    const dialed = {socket: Object.assign(new WebSocket(url), {binaryType: 'arraybuffer'}), dialMs: 0};
    dialed.socket.addEventListener('open', () => dialed.dialMs = performance.now() - began);
    return dialed;
  } catch (error) {
    return null; // forbidden by the policy, or a port that browsers block
  }
}

/**
 * Opens a socket for the next call of openSocket, and replaces it before the node would close it.
 * @param {string} url
 * @param {number} [attempt]
 */
export function openAhead(url, attempt = 1) {
  const dialed = dial(url);
  if (!dialed) return;
  const opened = Object.assign(dialed, {url});
  ahead = opened;
  opened.socket.addEventListener('open', () => setTimeout(() => {
    if (ahead !== opened) return;
    ahead = null;
    opened.socket.close();
    if (attempt < maxAttempts) openAhead(url, attempt + 1);
  }, usableMs));
}

/**
 * Returns a socket that is open or opening, or null if the browser refuses one.
 * @param {string} url
 * @returns {Dialed | null}
 */
export function openSocket(url) {
  const early = ahead;
  ahead = null;
  if (early && early.url === url && early.socket.readyState <= WebSocket.OPEN) return early;
  if (early) early.socket.close();
  return dial(url);
}
