// Downloading and updating the app. The service worker, sw.js, stores each version whole before it is used.
import {byId} from '../static/dom.js';
import {actions, scriptURL, show} from './gate.js';

const checkEveryMs = 6 * 60 * 60 * 1000;

/**
 * Makes sure that the page runs from a stored version. If it does not, the page reloads once it can.
 * @param {() => Promise<void>} stop ends the client before a reload
 * @returns {Promise<boolean>} whether the client can start
 */
export async function useStoredVersion(stop) {
  const workers = navigator.serviceWorker;
  const stored = Boolean(workers.controller);
  workers.addEventListener('controllerchange', () => stop().then(() => location.reload()));
  workers.addEventListener('message', ({data}) => {
    if (!stored && data.percent) byId('gate-progress').setAttribute('value', data.percent);
    if (!stored && data.downloadFailed) show(data.downloadFailed, data.detail);
  });
  workers.startMessages();
  if (stored) {
    workers.ready.then(watchUpdates);
    return true;
  }
  show('downloading');
  try {
    const registration = await workers.register(scriptURL('/sw.js'), {updateViaCache: 'none'});
    // A forced reload bypasses the service worker.
    if (registration.active) registration.active.postMessage('claim');
  } catch (error) {
    const blocked = ['SecurityError', 'NotSupportedError'].includes(/** @type {Error} */ (error).name);
    show(blocked ? 'storage' : 'download', String(error));
  }
  return false;
}

/** @param {ServiceWorkerRegistration} registration */
function watchUpdates(registration) {
  const offer = () => byId('update').hidden = !registration.waiting;
  const follow = () => registration.installing && registration.installing.addEventListener('statechange', offer);
  const check = () => registration.update().then(() => {}, () => {}); // offline, or the site is down
  registration.addEventListener('updatefound', follow);
  follow();
  offer();
  // An installed app can stay open for weeks without the navigation that makes the browser check.
  let checked = Date.now();
  document.addEventListener('visibilitychange', () => {
    if (document.hidden || Date.now() - checked < checkEveryMs) return;
    checked = Date.now();
    check();
  });
  actions.update = async () => {
    if (!registration.waiting) await check();
    const {installing} = registration;
    if (installing) await new Promise((resolve) => installing.addEventListener('statechange', resolve));
    if (registration.waiting) registration.waiting.postMessage('activate');
    else location.reload();
  };
}
