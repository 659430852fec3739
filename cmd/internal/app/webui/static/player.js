// Playing voice messages and sound files. One plays at a time, and goes on in other conversations.
import {local} from './controls.js';
import {all, byId, toast, within} from './dom.js';
import {t} from './language.js';
import {on, request} from './socket.js';

/** @param {number} seconds */
export const clock = (seconds) => `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, '0')}`;

const audio = new Audio();

/** Shows at each voice message if the browser cannot play it, as Safari before 18.4. */
export function noteFormats() {
  document.body.toggleAttribute('data-no-ogg', audio.canPlayType('audio/ogg; codecs=opus') === '');
}

noteFormats();

/** The ID of the file that audio holds, or ''. */
let current = '';

const shown = () => all('.voice').find((voice) => voice.dataset.keep === current);

/**
 * Returns the length in seconds. That of a sound file is 0 until it is loaded.
 * @param {HTMLElement} voice
 */
function length(voice) {
  const loaded = voice.dataset.keep === current && isFinite(audio.duration) ? audio.duration : 0;
  return Number(voice.dataset.ms) / 1000 || loaded;
}

/**
 * @param {HTMLElement} voice
 * @param {number} at seconds
 * @param {boolean} playing
 */
function draw(voice, at, playing) {
  const share = Math.min(1, at / length(voice) || 0);
  voice.classList.toggle('playing', playing);
  voice.style.setProperty('--played', `${100 * share}%`);
  all('button', voice)[0].ariaLabel = voice.dataset[playing ? 'pause' : 'play'] || '';
  all('time', voice)[0].textContent = length(voice) ? clock(at || length(voice)) : '';
  /** @type {HTMLInputElement} */ (voice.querySelector('input')).valueAsNumber = 1000 * share;
}

function update() {
  const voice = shown();
  if (voice) draw(voice, audio.ended ? 0 : audio.currentTime, !audio.paused);
  byId('playing').hidden = audio.paused || Boolean(voice && voice.offsetParent);
}

/** @param {HTMLElement} control a control of the sound to load */
function select(control) {
  const voice = /** @type {HTMLElement} */ (control.closest('.voice'));
  if (voice.dataset.keep !== current || audio.error) {
    const before = shown();
    if (before) draw(before, 0, false);
    current = voice.dataset.keep || '';
    audio.src = voice.dataset.src || '';
    audio.playbackRate = parseFloat(all('.speed', voice)[0].textContent || '');
    request('playing', {message: voice.dataset.message});
  }
  return voice;
}

local.play = (button) => {
  const {message, ms} = select(button).dataset;
  if (!audio.paused) return audio.pause();
  const isVoice = Number(ms) > 0;
  audio.play().then(() => isVoice ? request('played', {message}) : '')
    .catch((error) => error.name === 'AbortError' || toast(t('This sound cannot be played')));
};

local.pause = () => audio.pause();

local.speed = (button) => {
  const rate = {'1×': 1.5, '1.5×': 2}[String(button.textContent)] || 1;
  button.textContent = `${rate}×`;
  if (button.closest('.voice') === shown()) audio.playbackRate = rate;
};

addEventListener('input', (event) => {
  const slider = within(event, '.wave input');
  if (!(slider instanceof HTMLInputElement)) return;
  const share = slider.valueAsNumber / 1000;
  const voice = select(slider);
  audio.currentTime = share * length(voice);
  draw(voice, share * length(voice), !audio.paused);
});

for (const name of ['timeupdate', 'play', 'pause', 'ended']) audio.addEventListener(name, update);

function silence() {
  current = '';
  audio.removeAttribute('src');
  audio.load();
  update();
}

on('patched', () => current && update());
on('silence', silence); // the message was deleted, or has disappeared
on('state', ({screen}) => screen !== 'main' && current && silence());
on('call', (call) => call && audio.pause());
