// The controls of a call, its ringing, and the choice of devices. The server renders the screens.
import {protect} from './calls-device.js';
import {focusCall, restoreFocus} from './calls-keys.js';
import {
  capture, choose, chosen, isSuspended, mute, muted, peers, release, sources, stop, switchCamera, tracks,
} from './calls-media.js';
import {chime, level, mayPlay, tone, unlock} from './calls-sound.js';
import {local} from './controls.js';
import {all, byId, element, toast} from './dom.js';
import {onLanguage, t} from './language.js';
import {on, request} from './socket.js';
import {transport} from './transport.js';

/**
 * What the server says about the call after each rendering.
 * @typedef {object} Call
 * @property {string} id
 * @property {string} state
 * @property {boolean} here this tab has the microphone
 * @property {boolean} rings on the other side
 * @property {boolean} muted
 * @property {boolean} alerts this tab plays the ringtone
 * @property {number} elapsed milliseconds since it connected, or -1
 */

/** @type {Call | null} */
let call = null;
let connectedAt = 0;
/** Counts the attempts to start or answer a call. A newer one ends one that waits for a permission. */
let attempts = 0;
let starting = false;
let ticker = 0;

/** @param {'' | 'full' | 'bar'} size */
function resize(size) {
  document.body.dataset.call = size;
  if (size !== 'full') dispatchEvent(new Event('focus')); // the conversation is visible again
  else request('used'); // its answer makes history.js record the screen
}

/** Shows the chats, with the call as a bar above them. */
export function leaveCallScreen() {
  if (document.body.dataset.call !== 'full') return;
  resize('bar');
  all('#call .about').forEach((button) => button.focus({preventScroll: true}));
}

/** @param {boolean | MediaStreamTrack | null} on */
const flag = (on) => on ? '1' : '';

/** The number of reports that the client has yet to confirm. Until then its state may be older than this page's. */
let reports = 0;
/** Whether the browser has stopped the page's scripts, or is about to. */
let frozen = false;

for (const name of ['freeze', 'resume']) {
  document.addEventListener(name, () => {
    frozen = name === 'freeze';
    if (call && call.here) report();
  });
}

function report() {
  const {microphone, camera, screen} = tracks;
  const suspended = frozen || isSuspended();
  document.body.toggleAttribute('data-call-suspended', suspended);
  reports++;
  request('call.sending', {muted: flag(muted || !microphone), camera: flag(camera && !camera.muted),
    screen: flag(screen), suspended: flag(suspended), quiet: flag(suspended || !microphone)}).then(() => reports--);
}

const cameraRefused = () => toast(t('Starling cannot use a camera. Connect one, and allow it in the browser.'));

// A button with data-id answers that call; one with data-peer starts a call or joins a group's.
local.call = ({dataset}) => {
  if (call && call.state !== 'ringing') return toast(t('You are already in a call'));
  unlock();
  if (!starting) begin({...dataset}, ++attempts);
};

/** Milliseconds after which a browser is taken to be asking the user for a permission. */
const promptAfter = 2500;

/**
 * Waits for the microphone, and offers to go on without it if that takes long.
 * @param {Record<string, string | undefined>} button
 * @returns {Promise<boolean>} whether the call should begin
 */
async function awaitMicrophone({id, peer, video}) {
  const ask = (/** @type {string} */ waiting) => request('dialog', {name: 'call-microphone', id, peer, video, waiting});
  /** @type {Promise<string> | undefined} */
  let asked;
  const timer = setTimeout(() => asked = ask('1'), promptAfter);
  const granted = await capture('microphone').then(() => true, () => false);
  clearTimeout(timer);
  await asked;
  const wanted = !asked || Boolean(document.querySelector('[data-listen]')); // or the user has closed the dialog
  if (wanted && !granted) ask('');
  return wanted && granted;
}

/**
 * @param {Record<string, string | undefined>} button
 * @param {number} attempt
 */
async function begin({id, peer, video, listen}, attempt) {
  const ready = listen || await awaitMicrophone({id, peer, video});
  if (attempt !== attempts) return;
  if (!ready) return call && call.here || stop();
  starting = true;
  // If the browser asks, the camera joins the call when it is allowed.
  const late = new Promise((resolve) => setTimeout(resolve, promptAfter));
  if (video) await Promise.race([capture('camera').catch(cameraRefused), late]);
  const error = await request(id ? 'call.answer' : 'call.start', {id, peer, video}).finally(() => starting = false);
  if (!error && call && call.here) return report();
  stop();
  if (error) toast(error);
}

local['call-resize'] = () => document.body.dataset.call === 'full' ? leaveCallScreen() : resize('full');

addEventListener('keydown', (event) => {
  if (event.key !== 'Escape' || document.body.dataset.call !== 'full' || document.querySelector('dialog[open]')) return;
  event.stopPropagation(); // it would close the conversation behind the call
  leaveCallScreen();
}, {capture: true});

local['call-resume'] = () => capture('microphone').catch(() => toast(t('Another app is using the microphone')));

local['call-switch'] = () => switchCamera().catch(cameraRefused);

local['call-mute'] = () => {
  if (tracks.microphone) return mute(!muted);
  mute(false);
  capture('microphone')
    .catch(() => toast(t('Starling cannot use a microphone. Connect one, and allow it in the browser.')));
};

local['call-camera'] = () => tracks.camera ? release('camera') : capture('camera').catch(cameraRefused);

local['call-screen'] = () => {
  if (tracks.screen) return release('screen');
  capture('screen')
    .catch((error) => error.name === 'NotAllowedError' || toast(t('This browser cannot share the screen')));
};

/** Gives each video element its stream. */
function attach() {
  for (const video of /** @type {HTMLVideoElement[]} */ (all('#call video'))) {
    const peer = peers.get(video.dataset.keep || '');
    const own = video.dataset.keep === 'self' ? tracks.screen || tracks.camera : null;
    const shown = /** @type {MediaStream | null} */ (video.srcObject);
    if (peer && shown !== peer.video) video.srcObject = peer.video;
    else if (!peer && (shown ? shown.getTracks()[0] : null) !== own) video.srcObject = own && new MediaStream([own]);
    video.muted = true;
    if (own) video.toggleAttribute('data-back', own.getSettings().facingMode === 'environment');
    if (video.srcObject && video.paused) video.play().catch(() => {}); // its stream was replaced meanwhile
  }
}

sources.addEventListener('peer', attach);
sources.addEventListener('change', () => {
  attach();
  if (call && call.here) report();
});
sources.addEventListener('unreachable', (event) => toast(/** @type {CustomEvent<boolean>} */ (event).detail ?
  t('This network seems to block UDP, which calls need with this server.') :
  t('The browser does not reach the relay. The network or the browser’s settings may block calls.')));

function tick() {
  const loudness = level(tracks.microphone).toFixed(2);
  all('#call .mic').forEach((button) => button.style.setProperty('--level', loudness));
  all('#call-level').forEach((meter) => meter.setAttribute('value', loudness));
  const time = new Date(connectedAt ? Math.max(0, performance.now() - connectedAt) : 0).toISOString();
  const text = time.slice(11, 19).replace(/^00:/, '').replace(/^0/, '');
  all('#call-clock').forEach((clock) => clock.textContent === text || (clock.textContent = text));
}

/** @param {Call | null} now */
function announce(now) {
  if (!now) tone('');
  else if (now.state === 'ringing') tone(now.alerts && !starting ? 'ring' : '');
  else tone(!now.here ? '' : now.rings ? 'ringback' : now.state === 'reconnecting' ? 'reconnecting' : '');
}

/** The ID of the last call whose caller was told that it rings. */
let confirmed = '';

/** Tells the caller that the call rings, once the user can see or hear it. */
function confirmRinging() {
  if (!call || call.state !== 'ringing' || call.id === confirmed) return;
  if (document.hidden && !(call.alerts && mayPlay()) && transport.permission() !== 'granted') return;
  confirmed = call.id;
  request('call.ringing', {id: call.id});
}

document.addEventListener('visibilitychange', confirmRinging);

/** A modal dialog would make the buttons of a ringing call inert, so meanwhile dialogs are not modal. */
function keepAnswerInReach() {
  const ringing = Boolean(call && call.state === 'ringing');
  for (const dialog of /** @type {HTMLDialogElement[]} */ (all('dialog[open]'))) {
    if (dialog.matches(':modal') !== ringing) continue;
    const focused = document.activeElement;
    dialog.close();
    if (ringing) dialog.show();
    else dialog.showModal();
    if (focused instanceof HTMLElement && dialog.contains(focused)) focused.focus();
  }
}

/** @param {Call | null} now */
function update(now) {
  const before = call;
  call = now;
  announce(now);
  confirmRinging();
  const here = Boolean(now && now.here);
  protect(now && here ? now.id : '');
  connectedAt = now && now.elapsed >= 0 ? performance.now() - now.elapsed : 0;
  if (here !== Boolean(before && before.here)) {
    clearInterval(ticker);
    resize(here ? 'full' : '');
    if (here) ticker = setInterval(tick, 100);
    else stop();
    if (here) focusCall();
    else restoreFocus();
    tick();
  } else if (here && now && before && now.muted !== before.muted && now.muted !== muted && !reports) {
    if (tracks.microphone) mute(now.muted); // by "sessionctl call mute"
    else report();
  }
  attach();
}

on('call', update);
on('call-ended', ({text, dropped}) => {
  toast(text);
  if (dropped) chime('dropped');
});
on('patched', keepAnswerInReach);
on('state', ({screen}) => screen !== 'main' && call && update(null));

function wordHint() {
  byId('sidebar').dataset.silence = t('Click anywhere, so that the browser lets calls ring.');
}

wordHint();
onLanguage(wordHint);

async function listDevices() {
  const devices = await navigator.mediaDevices.enumerateDevices();
  for (const select of /** @type {HTMLSelectElement[]} */ (all('select[data-kind]'))) {
    const kind = select.dataset.kind || '';
    const own = devices.filter((device) => device.kind === kind && device.deviceId && device.deviceId !== 'default');
    select.replaceChildren(element('option', {value: ''}, t('Default#microphone, camera or speaker')),
      ...own.map(({deviceId, label}, i) =>
        element('option', {value: deviceId}, label || t('Device {number}', {number: i + 1}))));
    select.value = own.some(({deviceId}) => deviceId === chosen(kind)) ? chosen(kind) : '';
    select.onchange = () => choose(kind, select.value).catch(() => toast(t('Starling cannot use that device')));
  }
}

on('patched', (/** @type {HTMLElement[]} */ added) => {
  if (added.some((part) => part.querySelector('select[data-kind]'))) listDevices();
});
navigator.mediaDevices.addEventListener('devicechange', listDevices);
