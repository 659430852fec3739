// What the browser and the system do to a call: they suspend it, lock the screen, block its sound, or close its window.
import {stayAwake} from './awake.js';
import {capture, isSuspended, play, sources, stop} from './calls-media.js';
import {unlock} from './calls-sound.js';
import {request} from './socket.js';

/** The ID of the call that this page is in, or ''. */
let current = '';

/** @param {BeforeUnloadEvent} event */
function askBeforeLeaving(event) {
  event.preventDefault();
  event.returnValue = 'call'; // for older browsers; none shows it
}

/** @param {string} id of the call that this page is in, or '' */
export function protect(id) {
  current = id;
  stayAwake('call', Boolean(id));
  if (id) addEventListener('beforeunload', askBeforeLeaving);
  else removeEventListener('beforeunload', askBeforeLeaving);
}

// The web app's worker may end before it can hang up. Its relay then notices that the connections have closed.
addEventListener('pagehide', () => {
  if (!current) return;
  request('call.hangup', {id: current});
  stop();
});

// WebKit lets a page that does not capture start sound only during a tap, and pauses it after an interruption.
addEventListener('click', () => {
  if (!current) return;
  unlock();
  play();
});

/** Milliseconds that the browser has to give the microphone back by itself. */
const resumeWithin = 1000;

document.addEventListener('visibilitychange', () => {
  if (!current || document.hidden) return;
  play();
  setTimeout(() => current && !document.hidden && isSuspended() && capture('microphone').catch(() => {}), resumeWithin);
});

/** Shows the controls for what this device has. */
async function showAbilities() {
  const devices = navigator.mediaDevices;
  const cameras = (await devices.enumerateDevices()).filter(({kind}) => kind === 'videoinput');
  document.body.toggleAttribute('data-cameras', cameras.length > 1);
  document.body.toggleAttribute('data-shares-screen', 'getDisplayMedia' in devices);
  document.body.toggleAttribute('data-chooses-speaker', 'setSinkId' in HTMLMediaElement.prototype);
}

// Browsers list all cameras only once one is in use.
sources.addEventListener('change', showAbilities);
sources.addEventListener('peer', showAbilities);
navigator.mediaDevices.addEventListener('devicechange', showAbilities);
