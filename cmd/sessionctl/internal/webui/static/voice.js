// Recording and playing voice messages.
import {local} from './controls.js';
import {all, byId, toast, within} from './dom.js';
import {on, request, tab} from './socket.js';
import {upload} from './upload.js';

/** @param {number} seconds */
const clock = (seconds) => `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, '0')}`;

/**
 * Ends the recording, if there is one.
 * @type {((send: boolean) => void) | null}
 */
let finish = null;
let recordingFor = '';

const maxSeconds = 60 * 60;

local.record = async () => {
  const {peer = '', reply} = tab.state;
  let microphone;
  try {
    microphone = await navigator.mediaDevices.getUserMedia({audio: {channelCount: 1}});
  } catch (error) {
    return toast('Starling cannot use a microphone. Connect one, and allow it in the address bar.');
  }
  const tracks = microphone.getTracks();
  const type = 'audio/webm;codecs=opus';
  if (finish || !MediaRecorder.isTypeSupported(type)) {
    tracks.forEach((track) => track.stop());
    return finish || toast('This browser cannot record voice messages.');
  }
  const recorder = new MediaRecorder(microphone, {mimeType: type, audioBitsPerSecond: 32000});
  const context = new AudioContext();
  const analyser = context.createAnalyser();
  context.createMediaStreamSource(microphone).connect(analyser);
  const samples = new Float32Array(analyser.fftSize);
  const began = performance.now();
  const timer = setInterval(() => {
    const seconds = (performance.now() - began) / 1000;
    analyser.getFloatTimeDomainData(samples);
    byId('level').setAttribute('value', String(Math.sqrt(Math.max(0, ...samples))));
    byId('recorded').textContent = clock(seconds);
    if (seconds >= maxSeconds && recorder.state === 'recording') recorder.pause();
  }, 80);
  /** @type {Blob[]} */
  const parts = [];
  recorder.ondataavailable = ({data}) => parts.push(data);
  recorder.start();
  recordingFor = peer;
  finish = (send) => {
    finish = null;
    const name = `voice ${new Date().toISOString().slice(0, 19).replace('T', ' ').replace(/:/g, '.')}.ogg`;
    const sendRecording = async () => {
      const error = await upload({peer, reply, voice: '1', id: crypto.randomUUID()}, [new File(parts, name)]);
      if (error) toast(error);
    };
    if (send && recorder.state === 'inactive') sendRecording(); // the microphone was unplugged
    else if (send) recorder.onstop = sendRecording;
    if (recorder.state !== 'inactive') recorder.stop();
    tracks.forEach((track) => track.stop());
    clearInterval(timer);
    context.close();
    byId('composer').classList.remove('recording');
    byId('text').focus();
  };
  byId('recorded').textContent = clock(0);
  byId('composer').classList.add('recording');
  byId('send-voice').focus();
};

local['send-voice'] = () => finish && finish(true);
local.discard = () => finish && finish(false);
on('state', (state) => finish && (state.peer !== recordingFor || !state.canWrite) && finish(false));

const audio = new Audio();

/**
 * The voice message that audio holds.
 * @type {HTMLElement | null}
 */
let current = null;

/** @param {HTMLElement} voice */
const length = (voice) => Number(voice.dataset.ms) / 1000;

/**
 * @param {HTMLElement} voice
 * @param {number} at seconds
 * @param {boolean} playing
 */
function draw(voice, at, playing) {
  const share = Math.min(1, at / length(voice) || 0);
  voice.classList.toggle('playing', playing);
  voice.style.setProperty('--played', `${100 * share}%`);
  all('button', voice)[0].ariaLabel = `${playing ? 'Pause' : 'Play'} voice message`;
  all('time', voice)[0].textContent = clock(at || length(voice));
  /** @type {HTMLInputElement} */ (voice.querySelector('input')).valueAsNumber = 1000 * share;
}

/** @param {HTMLElement} control a control of the voice message to load */
function select(control) {
  const voice = /** @type {HTMLElement} */ (control.closest('.voice'));
  if (voice !== current) {
    if (current) draw(current, 0, false);
    current = voice;
    audio.src = voice.dataset.src || '';
    audio.playbackRate = parseFloat(all('.speed', voice)[0].textContent || '');
  }
  return voice;
}

local.play = (button) => {
  const message = /** @type {HTMLElement} */ (select(button).closest('.msg')).dataset.message;
  if (!audio.paused) return audio.pause();
  audio.play().then(() => request('played', {message}),
    (error) => error.name === 'AbortError' || toast('This voice message cannot be played'));
};

local.speed = (button) => {
  const rate = {'1×': 1.5, '1.5×': 2}[String(button.textContent)] || 1;
  button.textContent = `${rate}×`;
  if (button.closest('.voice') === current) audio.playbackRate = rate;
};

addEventListener('input', (event) => {
  const slider = within(event, '.wave input');
  if (!(slider instanceof HTMLInputElement)) return;
  const share = slider.valueAsNumber / 1000;
  const voice = select(slider);
  draw(voice, audio.currentTime = share * length(voice), !audio.paused);
});

for (const name of ['timeupdate', 'play', 'pause', 'ended']) {
  audio.addEventListener(name, () => current && draw(current, audio.ended ? 0 : audio.currentTime, !audio.paused));
}

// A message that is deleted, or whose conversation is closed, stops playing.
function stopIfGone() {
  if (!current || current.isConnected) return;
  current = null;
  audio.removeAttribute('src');
  audio.load();
}
on('patched', stopIfGone);
on('state', stopIfGone);
