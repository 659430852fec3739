// Scaling pictures with the browser's codecs, which are many times faster than the client's in the web app.

const maxSentBytes = 1500000;
/** A limit on pixels, and not on the longer side, leaves a long screenshot readable. */
const maxSentPixels = 3200000;
const thumbnailPixels = 256 * 192;

/** @type {Promise<unknown>} */
let decoding = Promise.resolve();

/**
 * Decodes a picture while use runs. One is decoded at a time, because a photo takes 50 MB or more.
 * @template T
 * @param {Blob} file
 * @param {(picture: ImageBitmap) => Promise<T>} use
 * @returns {Promise<T>}
 */
export function withDecoded(file, use) {
  const result = decoding.then(async () => {
    const picture = await createImageBitmap(file);
    return use(picture).finally(() => picture.close());
  });
  decoding = result.catch(() => {});
  return result;
}

/**
 * Encodes a picture with at most a number of pixels. A JPEG is on white.
 * @param {CanvasImageSource} source
 * @param {{width: number, height: number}} size of source
 * @param {number} pixels
 * @param {string} [type]
 * @param {number} [quality]
 * @returns {Promise<Blob>}
 */
export async function encode(source, {width, height}, pixels, type = 'image/jpeg', quality = 0.82) {
  const scale = Math.min(1, Math.sqrt(pixels / (width * height)));
  const canvas = Object.assign(document.createElement('canvas'),
      {width: Math.max(1, Math.round(width * scale)), height: Math.max(1, Math.round(height * scale))});
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'));
  if (type === 'image/jpeg') {
    context.fillStyle = '#fff';
    context.fillRect(0, 0, canvas.width, canvas.height);
  }
  // Down to half the size the fast filter reads every pixel. Below that it would alias.
  context.imageSmoothingQuality = scale < 0.5 ? 'medium' : 'low';
  context.drawImage(source, 0, 0, canvas.width, canvas.height);
  // Unlike toBlob, which Chromium runs only while the page is idle, this takes no longer than its work.
  const address = canvas.toDataURL(type, quality);
  canvas.width = 0; // frees its memory at once
  const bytes = atob(address.slice(address.indexOf(',') + 1));
  if (bytes.length === 0) throw new Error('the picture could not be encoded');
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  return new Blob([array], {type});
}

/**
 * Reports whether every client shows a file as a picture.
 * @param {File} file
 */
export const isPicture = (file) => /^image\/(jpeg|png|gif|webp)$/.test(file.type);

/**
 * Reports whether a file is a picture that some browsers decode.
 * @param {File} file
 */
export const mayBePicture = (file) =>
  isPicture(file) || /^image\/(hei[cf]|avif|bmp)$/.test(file.type) || /\.hei[cf]$/i.test(file.name);

/** @param {File} file */
async function isAnimated(file) {
  const head = await file.slice(0, 256).text();
  return file.type === 'image/gif' || file.type === 'image/webp' && head.includes('ANIM') ||
    file.type === 'image/png' && head.includes('acTL') || /^[^]{4}ftyp(?:[^]{4}){0,8}(avis|msf1)/.test(head);
}

/**
 * Reports whether a file is a WebP with EXIF data. Most browsers ignore its orientation, so the client draws it.
 * @param {File} file
 */
async function mayBeTurned(file) {
  const head = new Uint8Array(await file.slice(0, 21).arrayBuffer());
  const hasExif = 0x08;
  return String.fromCharCode(...head.subarray(8, 16)) === 'WEBPVP8X' && (head[20] & hasExif) !== 0;
}

/**
 * Returns a picture as it is sent by default, and a thumbnail. A file that the browser cannot decode stays as it is.
 * @param {File} file
 * @returns {Promise<{file: File, thumbnail: Blob | null}>}
 */
export function reducePicture(file) {
  return withDecoded(file, async (picture) => {
    if (await mayBeTurned(file)) return {file, thumbnail: null};
    let pixels = picture.width * picture.height;
    const isLargePhoto = file.type === 'image/jpeg' && pixels > maxSentPixels;
    const fits = isPicture(file) && file.size <= maxSentBytes && !isLargePhoto;
    if (fits || await isAnimated(file)) return {file, thumbnail: await encode(picture, picture, thumbnailPixels)};
    pixels = Math.min(pixels, maxSentPixels);
    let smaller = await encode(picture, picture, pixels);
    while (smaller.size > maxSentBytes) {
      pixels *= 0.9 * maxSentBytes / smaller.size;
      smaller = await encode(picture, picture, pixels, 'image/jpeg', 0.75);
    }
    const name = /\.jpe?g$/i.test(file.name) ? file.name : `${file.name.replace(/\.\w+$/, '')}.jpg`;
    return {file: new File([smaller], name, {type: smaller.type}),
      thumbnail: await encode(picture, picture, thumbnailPixels)};
  }).catch(() => ({file, thumbnail: null}));
}
