// The viewer of pictures and videos: loading, zoom, swiping and copying.
import {local} from './controls.js';
import {all, toast, within} from './dom.js';
import {mirrored, t} from './language.js';
import {on} from './socket.js';

/**
 * Shows whether the viewer's file has loaded.
 * @param {Event} event
 */
async function loaded(event) {
  const frame = within(event, '.frame');
  if (!frame) return;
  const {target, type} = event;
  if (!(target instanceof HTMLVideoElement)) {
    frame.dataset.state = type === 'error' ? 'failed' : 'shown';
  } else if (type !== 'error' && target.videoWidth > 0) { // a browser that lacks the codec may play the sound alone
    frame.dataset.state = 'shown';
  } else {
    target.pause();
    const start = await fetch(target.src, {headers: {Range: 'bytes=0-0'}}).catch(() => null);
    frame.dataset.state = start && start.status === 206 ? 'unplayable' : 'failed';
  }
}
for (const name of ['load', 'loadedmetadata', 'error']) document.addEventListener(name, loaded, true);

local['load-again'] = () => {
  const [file] = all('.frame img, .frame video');
  all('.frame').forEach((frame) => delete frame.dataset.state);
  file.setAttribute('src', file.getAttribute('src') || '');
};

// In the thread, keys.js makes the links of one message reachable at a time.
on('patched', () => all('.viewer .text :is(a, button, .spoiler)').forEach((control) => control.tabIndex = 0));

const maxZoom = 8;

/**
 * Scales the picture, and keeps a point of the frame in place.
 * @param {(zoom: number) => number} change
 * @param {MouseEvent} [at] the default is the centre
 */
function zoom(change, at) {
  const [frame] = all('.frame');
  if (!frame || !frame.querySelector('img')) return;
  const before = Number(frame.style.getPropertyValue('--zoom')) || 1;
  const after = Math.min(maxZoom, Math.max(1, change(before)));
  const box = frame.getBoundingClientRect();
  const [x, y] = at ? [at.x - box.left, at.y - box.top] : [box.width / 2, box.height / 2];
  const [left, top] = [frame.scrollLeft + x, frame.scrollTop + y];
  frame.style.setProperty('--zoom', String(after));
  frame.classList.toggle('zoomed', after > 1);
  frame.scrollTo(left * after / before - x, top * after / before - y);
}

local['zoom-in'] = () => zoom((now) => now * 1.5);
local['zoom-out'] = () => zoom((now) => now / 1.5);

addEventListener('wheel', (event) => {
  if (!event.ctrlKey || !within(event, '.frame')) return;
  event.preventDefault();
  zoom((now) => now * Math.exp(-event.deltaY / 200), event);
}, {passive: false});

/** Pixels that the mouse has moved since its button went down. */
let dragged = 0;

addEventListener('pointerdown', () => dragged = 0);
addEventListener('pointermove', (event) => {
  const frame = event.buttons === 1 && event.pointerType === 'mouse' && within(event, '.frame.zoomed');
  if (!frame) return;
  dragged += Math.abs(event.movementX) + Math.abs(event.movementY);
  frame.scrollBy(-event.movementX, -event.movementY);
});
addEventListener('click', (event) => {
  if (dragged < 5 && within(event, '.frame img')) zoom((now) => now > 1 ? 1 : 2.5, event);
});

const swipePx = 64;
/** @type {Touch | null} */
let swipeStart = null;

addEventListener('touchstart', (event) => {
  const magnified = window.visualViewport && window.visualViewport.scale > 1.01;
  const onPicture = within(event, '.frame:not(.zoomed)') && !magnified && event.touches.length === 1;
  const finger = event.touches[0];
  const video = within(event, 'video');
  const onSlider = video && finger.clientY > video.getBoundingClientRect().bottom - swipePx;
  swipeStart = onPicture && !onSlider ? finger : null;
});
addEventListener('touchend', ({changedTouches: {0: finger}}) => {
  if (!swipeStart) return;
  const [along, across] = [finger.clientX - swipeStart.clientX, finger.clientY - swipeStart.clientY];
  swipeStart = null;
  if (Math.abs(along) < Math.max(swipePx, 2 * Math.abs(across))) return;
  const arrow = mirrored(along > 0 ? 'ArrowLeft' : 'ArrowRight');
  all(`.viewer [data-arrow="${arrow}"]`).forEach((button) => button.click());
});

/**
 * Returns a picture as PNG, the only format that clipboards accept.
 * @param {string} url
 * @returns {Promise<Blob>}
 */
async function asPNG(url) {
  const picture = new Image();
  picture.src = url;
  await picture.decode();
  const canvas = Object.assign(document.createElement('canvas'),
    {width: picture.naturalWidth, height: picture.naturalHeight});
  /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d')).drawImage(picture, 0, 0);
  return new Promise((resolve, reject) => canvas.toBlob((blob) => blob ? resolve(blob) : reject(new Error('empty'))));
}

local['copy-picture'] = async ({dataset}) => {
  try {
    await navigator.clipboard.write([new ClipboardItem({'image/png': asPNG(dataset.src || '')})]);
    toast(t('Copied'));
  } catch (error) {
    toast(t('The picture could not be copied'));
  }
};
