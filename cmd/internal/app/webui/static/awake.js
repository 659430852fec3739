// Keeping the screen on. A phone that locks itself stops a recording or an upload.
import {on} from './socket.js';

const lockType = 'screen';

/** @type {Set<unknown>} */
const reasons = new Set();
/** @type {Promise<WakeLockSentinel | null>} */
let lock = Promise.resolve(null);

function update() {
  lock = lock.then(async (held) => {
    const wanted = reasons.size > 0 && !document.hidden;
    if (held && !held.released && wanted) return held;
    if (held) await held.release();
    return wanted && navigator.wakeLock ? navigator.wakeLock.request(lockType) : null;
  }).catch(() => null); // the battery is low
}

/**
 * @param {unknown} reason
 * @param {boolean} applies
 */
export function stayAwake(reason, applies) {
  if (reasons.has(reason) === applies) return;
  if (applies) reasons.add(reason);
  else reasons.delete(reason);
  update();
}

document.addEventListener('visibilitychange', update); // the browser releases the lock of a hidden page
on('state', ({uploading}) => stayAwake('uploading', Boolean(uploading)));
