// Part of the service worker: what another app shares with this one. It stays in memory until the page takes it.
/* global sw */
/* exported takeShare */

const sharePatienceMs = 60 * 1000;

/** @type {{files: File[], text: string} | null} */
let share = null;
let shareTaken = () => {};

/**
 * Answers the request that the manifest's share_target describes.
 * @param {{request: Request, waitUntil: (work: Promise<unknown>) => void}} event
 */
async function takeShare(event) {
  const form = await event.request.formData().catch(() => new FormData());
  const files = /** @type {File[]} */ (form.getAll('files').filter((file) => file instanceof File && file.name));
  const texts = ['text', 'url'].map((name) => form.get(name)).filter((text) => text && typeof text === 'string');
  share = {files, text: texts.join('\n')};
  event.waitUntil(new Promise((resolve) => { // keeps this worker running
    shareTaken = () => resolve(undefined);
    setTimeout(resolve, sharePatienceMs);
  }).then(() => share = null));
  return Response.redirect('/', 303);
}

sw.addEventListener('message', (/** @type {MessageEvent} */ {data, source}) => {
  if (data !== 'share' || !share || !source) return;
  source.postMessage({share});
  shareTaken();
});
