// Freeing memory without waiting for the garbage collectors.

/**
 * Frees an array's buffer, in browsers that can. Go keeps the arrays that it has seen until its own collector runs,
 * and the browser's runs later still, so that a transfer would hold many megabytes of them.
 * @param {Uint8Array} array nothing may use it or its buffer afterwards
 */
export function release(array) {
  const buffer = /** @type {ArrayBuffer & {transfer?: (size: number) => ArrayBuffer}} */ (array.buffer);
  if (buffer.transfer && array.byteLength === buffer.byteLength) buffer.transfer(0);
}
