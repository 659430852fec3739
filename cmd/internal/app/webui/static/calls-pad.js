// A worker that pads every Opus packet of a call to one size (RFC 6716, section 3.2.5), because the sizes of a variable
// bit rate reveal pauses and words. Firefox ignores the request for a constant rate.

/** As CallPacketSize in internal/media/opus. */
const size = 164;

const variable = 0x80;
const padded = 0x40;

/**
 * Splits a packet into the frame count byte of code 3 and the frames with their lengths.
 * @param {Uint8Array} packet
 */
function framesOf(packet) {
  const code = packet[0] & 3;
  if (code < 3) return {count: [1, 2, variable | 2][code], frames: packet.subarray(1)};
  let start = 2;
  let end = packet.length;
  for (let more = Boolean(packet[1] & padded); more && start < end; start++) {
    more = packet[start] === 255;
    end -= Math.min(packet[start], 254);
  }
  return {count: packet[1] & ~padded, frames: packet.subarray(start, Math.max(start, end))};
}

/**
 * Returns a packet of the fixed size. One that is too large loses its sound, which the receiver conceals.
 * @param {Uint8Array} packet
 */
export function pad(packet) {
  if (packet.length === 0 || packet.length === size) return packet;
  let {count, frames} = framesOf(packet);
  if (2 + frames.length > size) {
    count &= ~variable;
    frames = new Uint8Array(0);
  }
  const spare = size - 2 - frames.length;
  const header = spare === 0 ? [packet[0] | 3, count] : [packet[0] | 3, count | padded, spare - 1];
  const out = new Uint8Array(size);
  out.set(header);
  out.set(frames, header.length);
  return out;
}

addEventListener('rtctransform', (/** @type {any} */ {transformer}) => {
  const padding = new TransformStream({
    transform(frame, next) {
      frame.data = pad(new Uint8Array(frame.data)).buffer;
      next.enqueue(frame);
    },
  });
  transformer.readable.pipeThrough(padding).pipeTo(transformer.writable).catch(() => {}); // the connection has closed
});
