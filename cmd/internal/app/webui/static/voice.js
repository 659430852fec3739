// Recording voice messages, and listening to them before they are sent.
import {stayAwake} from './awake.js';
import {local} from './controls.js';
import {byId, isShown, toast} from './dom.js';
import {t} from './language.js';
import {clock} from './player.js';
import {on, tab} from './socket.js';
import {transport} from './transport.js';
import {upload} from './upload.js';

/**
 * A recording that is not sent yet.
 * @typedef {object} Take
 * @property {string} id of its message
 * @property {boolean} [discarded]
 * @property {(() => void) | null} stop releases the microphone; null afterwards
 * @property {Promise<Blob>} sound complete once the recording has stopped
 * @property {number} seconds
 */

/**
 * By conversation.
 * @type {Map<string, Take>}
 */
const takes = new Map();
const here = () => takes.get(tab.state.peer || '');

const preview = new Audio();
const maxSeconds = 60 * 60;

function show() {
  const take = here();
  const {classList} = byId('composer');
  classList.toggle('recording', Boolean(take));
  classList.toggle('stopped', Boolean(take && !take.stop));
  classList.toggle('listening', !preview.paused);
  byId('listen').ariaLabel = preview.paused ? t('Listen to the recording') : t('Pause the recording');
  if (take) byId('recorded').textContent = clock(preview.paused ? take.seconds : preview.currentTime);
}
for (const name of ['timeupdate', 'play', 'pause']) preview.addEventListener(name, show);

/** Reports whether the button that stops a recording is in reach, and not behind a call, a dialog or another screen. */
function canBeStopped() {
  const button = byId('stop-recording');
  const {x, y, width, height} = button.getBoundingClientRect();
  const top = document.elementFromPoint(x + width / 2, y + height / 2);
  const covered = document.querySelector('dialog[open]') || byId('details').contains(top);
  return isShown(button) && !covered && !document.hidden;
}

function stopListening() {
  if (!preview.src) return;
  URL.revokeObjectURL(preview.src);
  preview.removeAttribute('src');
  preview.load();
}

/**
 * @param {string} peer
 * @param {Take} take
 * @param {Blob} sound as much as there is
 */
const keep = (peer, take, sound) =>
  transport.keep({id: take.id, args: {peer}, files: [new File([sound], '')], seconds: take.seconds});

/**
 * Puts a recording of an earlier run into its conversation.
 * @param {import('./upload.js').Unsent} unsent
 */
export function restoreTake({id, args, files, seconds = 0}) {
  takes.set(String(args.peer), {id, seconds, stop: null, sound: Promise.resolve(files[0])});
  show();
}

/**
 * @param {string} peer
 * @param {MediaStream} microphone
 * @param {string} mimeType
 * @returns {Take}
 */
function startTake(peer, microphone, mimeType) {
  const recorder = new MediaRecorder(microphone, {mimeType, audioBitsPerSecond: 32000});
  const context = new AudioContext();
  const analyser = context.createAnalyser();
  context.createMediaStreamSource(microphone).connect(analyser);
  const samples = new Float32Array(analyser.fftSize);
  const began = performance.now();
  const timer = setInterval(() => {
    take.seconds = (performance.now() - began) / 1000;
    analyser.getFloatTimeDomainData(samples);
    byId('level').setAttribute('value', String(Math.sqrt(Math.max(0, ...samples))));
    // The recorder stops by itself if the microphone is unplugged.
    if (take.seconds >= maxSeconds || recorder.state === 'inactive' || !canBeStopped()) end(take);
    show();
  }, 80);
  /** @type {Blob[]} */
  const pieces = [];
  let keptSeconds = 0;
  recorder.ondataavailable = ({data}) => {
    pieces.push(data);
    // Each time the whole recording is written, so a long one is kept less often.
    const due = take.seconds > 1.02 * keptSeconds || document.hidden || recorder.state === 'inactive';
    if (!due || take.discarded) return;
    keptSeconds = take.seconds;
    keep(peer, take, new Blob(pieces));
  };
  /** @type {Take} */
  const take = {
    id: crypto.randomUUID(),
    seconds: 0,
    sound: new Promise((resolve) => recorder.onstop = () => resolve(new Blob(pieces, {type: mimeType}))),
    stop() {
      stayAwake(take, false);
      if (recorder.state !== 'inactive') recorder.stop();
      microphone.getTracks().forEach((track) => track.stop());
      clearInterval(timer);
      context.close();
    },
  };
  recorder.start(1000);
  stayAwake(take, true);
  return take;
}

/** @param {Take | undefined} take */
function end(take) {
  if (!take || !take.stop) return;
  take.stop();
  take.stop = null;
}

local.record = async () => {
  const {peer = ''} = tab.state;
  const type = 'audio/webm;codecs=opus';
  if (!MediaRecorder.isTypeSupported(type)) return toast(t('This browser cannot record voice messages.'));
  let microphone;
  try {
    microphone = await navigator.mediaDevices.getUserMedia({audio: {channelCount: 1}});
  } catch (error) {
    return toast(t('Starling cannot use a microphone. Connect one, and allow it in the browser.'));
  }
  if (peer !== tab.state.peer || here()) return microphone.getTracks().forEach((track) => track.stop());
  local.pause(byId('composer'));
  takes.set(peer, startTake(peer, microphone, type));
  show();
  byId('send-voice').focus();
};

local['stop-recording'] = () => {
  end(here());
  show();
  byId('listen').focus();
};

local.listen = async () => {
  const take = here();
  if (!take || !preview.paused) return preview.pause();
  const sound = await take.sound;
  if (!preview.src) preview.setAttribute('src', URL.createObjectURL(sound));
  preview.play().catch((error) => error.name === 'AbortError' || toast(t('The recording cannot be played')));
};

/** Takes the open conversation's recording out of the composer. */
function remove() {
  const take = here();
  if (take) take.discarded = true;
  end(take);
  stopListening();
  takes.delete(tab.state.peer || '');
  show();
  byId('text').focus();
  return take;
}

local.discard = () => {
  const take = remove();
  if (take) transport.drop(take.id);
};

local['send-voice'] = async () => {
  const {peer = '', reply} = tab.state;
  const take = remove();
  if (!take) return;
  const sound = await take.sound;
  const unsent = {id: take.id, args: {peer, reply, voice: '1', id: take.id}, files: [new File([sound], 'voice.ogg')]};
  await transport.keep(unsent);
  const error = await upload(unsent.args, unsent.files);
  if (!error) return transport.drop(take.id);
  toast(error);
  keep(peer, take, sound);
  if (!takes.has(peer)) takes.set(peer, take);
  show();
};

let shownFor = '';

// Leaving a conversation stops its recording, which waits there.
on('state', ({peer = '', canWrite, screen}) => {
  if (peer !== shownFor) stopListening();
  shownFor = peer;
  takes.forEach((take, owner) => (owner !== peer || !canWrite) && end(take));
  if (screen === 'start') takes.clear(); // the profile is locked
  show();
});
