// Reads a QR code with the camera into the first field of a form. The user still submits the form.
import {local, report} from './controls.js';
import {element, isShown} from './dom.js';
import {t} from './language.js';
import {on} from './socket.js';
import {upload} from './upload.js';

const frameSide = 1280;
const pauseMs = 150;

/** @type {{video: HTMLVideoElement, field: HTMLInputElement} | null} */
let scanning = null;

/**
 * @param {HTMLVideoElement} video
 * @returns {Promise<File>}
 */
function frameOf(video) {
  const scale = Math.min(1, frameSide / Math.max(video.videoWidth, video.videoHeight));
  const canvas = document.createElement('canvas');
  Object.assign(canvas, {width: video.videoWidth * scale, height: video.videoHeight * scale});
  /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d')).drawImage(video, 0, 0, canvas.width, canvas.height);
  return new Promise((resolve) => canvas.toBlob((blob) => resolve(new File([blob || ''], 'frame')), 'image/jpeg'));
}

local.scan = async (button) => {
  const form = /** @type {HTMLFormElement} */ (button.closest('form'));
  const holder = /** @type {HTMLElement} */ (form.querySelector('.scanner'));
  if (holder.firstChild) return holder.replaceChildren();
  const video = /** @type {HTMLVideoElement} */ (
    element('video', {'aria-label': t('Camera'), 'playsinline': ''}));
  scanning = {video, field: /** @type {HTMLInputElement} */ (form.querySelector('input'))};
  holder.append(video);
  /** @type {MediaStream | undefined} */
  let stream;
  try {
    stream = await navigator.mediaDevices.getUserMedia({video: {facingMode: 'environment', width: frameSide}});
    video.srcObject = stream;
    await video.play();
    while (isShown(video) && !document.hidden) {
      await upload({scan: '1'}, [await frameOf(video)]);
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  } catch (error) {
    const advice = t('The camera cannot be used. Allow it in the address bar, or paste the text.');
    if (video.isConnected) report(form, advice);
  }
  video.remove();
  if (stream) stream.getTracks().forEach((track) => track.stop());
};

on('scanned', (/** @type {string} */ text) => {
  if (!scanning || !scanning.video.isConnected) return;
  scanning.video.remove();
  scanning.field.value = text;
  scanning.field.focus();
});
