// The browser's subscription to push notifications, and its test. webui/push.go is the client's part.
import {reportPresence} from '../static/attention.js';
import {local, report} from '../static/controls.js';
import {toast} from '../static/dom.js';
import {t} from '../static/language.js';
import {on, request, tab} from '../static/socket.js';
import {transport} from '../static/transport.js';

/**
 * What the client knows.
 * @typedef {object} PushState
 * @property {string} key the application server's, in base64
 * @property {string} endpoint '' if notifications are off
 * @property {boolean} renew others know the subscription
 * @property {boolean} available
 */

/** @typedef {{step: string, why: string, expired?: boolean}} Failure */

/** @type {PushState} */
let known = {key: '', endpoint: '', renew: false, available: false};
on('push', (state) => known = state);

const supported = 'PushManager' in window && 'Notification' in window;
const blocked = () => t('The browser blocks notifications. Allow them in its settings for this app.');

const pushManager = async () => (await navigator.serviceWorker.ready).pushManager;

let granted = false;
const statedPermission = transport.permission;
transport.permission = () => granted ? 'granted' : statedPermission();

// The push manager answers late. The offer would then replace another banner while the user aims at that.
document.body.toggleAttribute('data-can-push', supported && Notification.permission !== 'denied');

/**
 * Reports whether the app may notify. In an app that a notification has opened, iOS can give Notification.permission
 * as 'default'.
 */
async function permitted() {
  if (!supported) return false;
  const manager = await pushManager();
  const state = await manager.permissionState({userVisibleOnly: true}).catch(() => 'prompt');
  const states = [state, Notification.permission];
  granted = states.includes('granted') || !states.includes('denied') && Boolean(await manager.getSubscription());
  document.body.toggleAttribute('data-can-push', granted || !states.includes('denied'));
  reportPresence();
  return granted;
}

let fault = '';

/** @param {string} why notifications do not work, or '' */
function noteFault(why) {
  if (why !== fault) request('push.fault', {why});
  fault = why;
}

async function unsubscribe() {
  const subscription = supported && await (await pushManager()).getSubscription();
  if (subscription) await subscription.unsubscribe();
}

/**
 * Gives the client the browser's subscription, and makes one if there is none.
 * @param {boolean} fresh replaces the one that exists
 * @returns {Promise<string>} the error's text, or ''
 */
async function subscribe(fresh) {
  try {
    if (fresh) await unsubscribe();
    const applicationServerKey = Uint8Array.from(atob(known.key), (c) => c.charCodeAt(0));
    const subscription = await (await pushManager()).subscribe({userVisibleOnly: true, applicationServerKey});
    const {endpoint, keys = {}} = subscription.toJSON();
    if (endpoint === known.endpoint) return '';
    return await request('push.on', {endpoint, p256dh: keys.p256dh, auth: keys.auth, origin: location.origin});
  } catch (error) {
    return t('The browser could not subscribe at its push service: {detail}',
        {detail: /** @type {Error} */ (error).message});
  }
}

/** @type {Promise<unknown>} */
let queue = Promise.resolve();

/**
 * Runs changes of the subscription one at a time, each with the client's newest state.
 * @template T
 * @param {() => Promise<T>} change
 * @returns {Promise<T | undefined>} undefined if the profile is not open
 */
function inTurn(change) {
  const result = queue.then(async () => await request('push.state') ? undefined : change());
  queue = result.catch(() => {});
  return result;
}

/** The newest endpoint that its push service has ended, which the browser may not know. */
let expired = '';

/** Follows what the browser or its push service has done to the subscription, or the account to this device. */
async function reconcile() {
  const allowed = await permitted();
  if (!known.endpoint) return unsubscribe();
  if (!allowed) {
    toast(t('Notifications are off, because the browser no longer allows them'));
    noteFault('');
    await request('push.off');
  } else if (known.available) {
    const ended = known.endpoint === expired;
    const error = await subscribe(ended || known.renew && navigator.onLine);
    if (ended || navigator.onLine) noteFault(error);
  }
}

/** Limits what the push node learns of the app's use. */
const checkEveryMs = 60 * 60 * 1000;
let checkedAt = -Infinity;

/** Asks the nodes whether the subscription has expired. */
function check() {
  if (!known.endpoint || Date.now() - checkedAt < checkEveryMs) return;
  checkedAt = Date.now();
  request('push.check', {endpoint: known.endpoint}).then((error) => error && (checkedAt = -Infinity));
}

on('push-expired', (endpoint) => {
  expired = endpoint;
  inTurn(reconcile).catch(() => {});
});

/** @returns {Promise<string>} the error's text, or '' */
async function turnOn() {
  if (!supported) {
    return t('This browser has no push notifications. On an iPhone, add the app to the Home Screen first.');
  }
  // Safari asks only during the tap, so nothing may be awaited before.
  await Notification.requestPermission();
  if (!await permitted()) return blocked();
  return await inTurn(() => subscribe(true)) || '';
}

/**
 * Returns the handler of a control that ignores taps until its action has ended.
 * @param {(source: HTMLElement) => Promise<void>} action
 * @returns {(source: HTMLElement) => void}
 */
const whileBusy = (action) => (source) => {
  if (source.ariaBusy) return;
  source.ariaBusy = 'true';
  action(source).finally(() => source.ariaBusy = null);
};

local['push-on'] = whileBusy(async () => toast(await turnOn() || t('Notifications are on')));

local['push-off'] = (button) => inTurn(async () => {
  noteFault('');
  report(button, await request('push.off'));
  await unsubscribe();
});

const deliveryPatienceMs = 20000;
let testArrived = () => {};
/** @type {Failure | null} */
let refusal = null;
on('push-failed', (failure) => refusal = failure);

/**
 * @param {boolean} fresh replaces the subscription first
 * @returns {Promise<Failure | null>}
 */
async function test(fresh) {
  if (!await permitted()) return {step: 'permission', why: blocked()};
  const why = known.available ? await subscribe(fresh) : '';
  noteFault(why);
  if (why) return {step: 'subscription', why};
  const arrived = new Promise((resolve) => testArrived = () => resolve(true));
  refusal = null;
  const error = await request('push.test');
  if (error) return {step: 'registration', why: error};
  const failure = /** @type {Failure | null} */ (refusal);
  if (failure) return failure.expired && !fresh ? test(true) : failure;
  if (await Promise.race([arrived, new Promise((resolve) => setTimeout(resolve, deliveryPatienceMs))])) return null;
  return {step: 'delivery', why: t('The push service took the notification, but this device has not shown it. Check ' +
    'the system’s settings for notifications and for saving battery.')};
}

local['push-test'] = whileBusy(async () => {
  toast(t('Sending a test notification…'));
  const failure = await inTurn(() => test(false));
  if (failure === undefined) return;
  const {step = '', why = ''} = failure || {};
  request('dialog', {name: 'push-test', step, why});
});

let shownScreen = '';

/** Does what is due when the user comes to the app. */
function attend() {
  if (tab.state.screen !== 'main' || document.hidden) return;
  inTurn(reconcile).then(check).catch(() => {}); // the test reports what is wrong with the browser's side
}

on('state', ({screen, step}) => {
  const before = shownScreen;
  shownScreen = step || screen;
  if (shownScreen === before) return;
  if (step === 'cluster' || step === 'moved' || step === 'choose') unsubscribe().catch(() => {}); // there is no account
  attend();
});

document.addEventListener('visibilitychange', attend);
addEventListener('online', attend);

if ('serviceWorker' in navigator) {
  navigator.serviceWorker.addEventListener('message', ({data}) => {
    if (data.pushed === 'test') testArrived();
    if (data.resubscribed) attend();
  });
}
