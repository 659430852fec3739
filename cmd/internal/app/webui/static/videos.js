// Videos that wait in the composer: their thumbnail, and a smaller copy.
import {encode} from './pictures.js';

const loadPatienceMs = 10000;
const maxSide = 1280;
const audioBitsPerSecond = 96000;
const [leastVideoBits, mostVideoBits] = [150000, 2500000]; // per second

/** In the order of the number of players that know them. */
const formats = ['video/mp4;codecs=avc1,mp4a.40.2', 'video/mp4;codecs=avc1,opus', 'video/webm;codecs=vp8,opus'];

/**
 * Runs use with a video element that has a file's first frame, or else returns null.
 * @template T
 * @param {File} file
 * @param {(video: HTMLVideoElement) => Promise<T>} use
 * @returns {Promise<T | null>}
 */
async function withVideo(file, use) {
  const video = Object.assign(document.createElement('video'),
      {playsInline: true, preload: 'auto', src: URL.createObjectURL(file)});
  try {
    await next(video, 'loadedmetadata');
    return video.videoWidth > 0 ? await use(video) : null;
  } finally {
    URL.revokeObjectURL(video.src);
    video.removeAttribute('src');
    video.load();
  }
}

/**
 * Waits for an event, an error, or the end of patience.
 * @param {HTMLVideoElement} video
 * @param {string} event
 */
const next = (video, event) => new Promise((resolve) => {
  for (const name of [event, 'error']) video.addEventListener(name, resolve, {once: true});
  setTimeout(resolve, loadPatienceMs);
});

/**
 * Returns a video's length and an early frame, or null if the browser cannot decode one soon.
 * @param {File} file
 * @returns {Promise<{seconds: number, thumbnail: Blob} | null>}
 */
export const inspectVideo = (file) => withVideo(file, async (video) => {
  video.currentTime = Math.min(1, video.duration / 4);
  await next(video, 'seeked');
  if (video.readyState < video.HAVE_CURRENT_DATA) return null;
  const size = {width: video.videoWidth, height: video.videoHeight};
  return {seconds: video.duration, thumbnail: await encode(video, size, 320 * 240)};
}).catch(() => null);

const format = () => 'MediaRecorder' in window && formats.find((type) => MediaRecorder.isTypeSupported(type)) || '';

/**
 * Returns the bit rate of a copy's picture. It leaves a margin, because encoders exceed it.
 * @param {number} seconds
 * @param {number} limit bytes
 */
const videoBits = (seconds, limit) => Math.min(mostVideoBits, 0.7 * 8 * limit / seconds - audioBitsPerSecond);

/**
 * Reports whether the browser can make a copy of a video within a limit.
 * @param {number} seconds
 * @param {number} limit bytes
 */
export const canShrink = (seconds, limit) => format() !== '' && videoBits(seconds, limit) >= leastVideoBits;

/**
 * Re-encodes a video by recording its playback, which needs no muxer. It waits while the page is hidden.
 * @param {File} file
 * @param {number} limit bytes
 * @param {number} reduction the share of the usual pixels and bit rate
 * @param {AbortSignal} signal
 * @param {(share: number) => void} progress
 * @returns {Promise<File | null>} null if it has failed or was aborted
 */
const rerecord = (file, limit, reduction, signal, progress) => withVideo(file, async (video) => {
  const scale = Math.sqrt(reduction) * Math.min(1, maxSide / Math.max(video.videoWidth, video.videoHeight));
  const even = (/** @type {number} */ side) => 2 * Math.max(1, Math.round(side * scale / 2));
  const canvas = Object.assign(document.createElement('canvas'),
      {width: even(video.videoWidth), height: even(video.videoHeight)});
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d', {alpha: false}));
  const sound = new AudioContext();
  const {stream} = /** @type {MediaStreamAudioDestinationNode} */ (
    sound.createMediaElementSource(video).connect(sound.createMediaStreamDestination()));
  stream.addTrack(canvas.captureStream().getVideoTracks()[0]);
  const recorder = new MediaRecorder(stream,
      {mimeType: format(), audioBitsPerSecond, videoBitsPerSecond: reduction * videoBits(video.duration, limit)});
  /** @type {Promise<Blob>} */
  const recorded = new Promise((resolve) => recorder.ondataavailable = ({data}) => resolve(data));
  const timer = setInterval(() => {
    if (video.paused) return;
    context.drawImage(video, 0, 0, canvas.width, canvas.height);
    progress(video.currentTime / video.duration);
  }, 1000 / 30);
  const follow = () => document.hidden ? video.pause() : video.play().catch(() => {});
  document.addEventListener('visibilitychange', follow);
  video.onplaying = () => recorder.state === 'inactive' ? recorder.start() : recorder.resume();
  video.onpause = () => recorder.state === 'recording' && !video.ended && recorder.pause();
  try {
    await new Promise((resolve, reject) => {
      video.onended = resolve;
      video.onerror = recorder.onerror = signal.onabort = reject;
      if (signal.aborted) reject(new Error('aborted'));
      video.play().catch(reject);
    });
  } finally {
    document.removeEventListener('visibilitychange', follow);
    clearInterval(timer);
    if (recorder.state !== 'inactive') recorder.stop();
    sound.close();
  }
  const [type] = format().split(';');
  return new File([await recorded], `${file.name.replace(/\.\w+$/, '')}.${type.split('/')[1]}`, {type});
}).catch(() => null);

/**
 * Returns a copy of a video within a limit. An encoder can exceed its bit rate for a grainy picture, so a second
 * attempt has fewer pixels.
 * @param {File} file
 * @param {number} limit bytes
 * @param {AbortSignal} signal
 * @param {(share: number) => void} progress
 * @returns {Promise<File | null>} null if it has failed or was aborted
 */
export async function shrinkVideo(file, limit, signal, progress) {
  const first = await rerecord(file, limit, 1, signal, progress);
  const again = first && first.size > limit;
  const copy = again ? await rerecord(file, limit, 0.6 * limit / first.size, signal, progress) : first;
  return copy && copy.size > 0 && copy.size <= limit ? copy : null;
}
