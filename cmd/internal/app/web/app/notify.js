// The page's side of the service worker's notifications (sw-notify.js): their legend and cards, and what follows
// a tap.
import {language} from '../static/language.js';
import {noteInput} from '../static/presence.js';
import {on, request, tab} from '../static/socket.js';
import {transport} from '../static/transport.js';

/** Limits the work for the legend while messages arrive. */
const legendEveryMs = 1000;
/** A tap waits that long for the client to start, and for the password. */
const tapPatienceMs = 10 * 60 * 1000;

/** @param {unknown} message */
const tell = (message) => navigator.serviceWorker.ready.then(({active}) => active && active.postMessage(message));

// On a phone only a service worker may notify.
transport.notify = (title, options) => {
  tell({show: {title, options}});
  return () => tell({hide: options.tag});
};

let legendTimer = 0;
/** The last message with a legend, as JSON. */
let told = '';

function askForLegend() {
  clearTimeout(legendTimer);
  legendTimer = 0;
  if (tab.state.screen === 'main') request('legend');
}

// Whatever changes the legend also draws the list of chats.
on('unread', () => legendTimer = legendTimer || setTimeout(askForLegend, legendEveryMs));

on('legend', (/** @type {Legend} */ legend) => {
  const message = {legend, visible: !document.hidden, language: language.tag};
  if (JSON.stringify(message) !== told) tell(message);
  told = JSON.stringify(message);
  newest = legend;
  carding = carding.then(renewCards).catch(() => {}); // notifications then lack their writers and texts
});

/** @type {Legend | undefined} */
let newest;
/** @type {Promise<unknown>} */
let carding = Promise.resolve();

/** Asks for the cards that the service worker lacks, one at a time, so that the user's taps come between them. */
async function renewCards() {
  const legend = newest;
  newest = undefined;
  if (!legend) return;
  const kept = await caches.match('/cards', {cacheName: 'notifications'});
  const versions = kept ? await kept.json() : {};
  for (const {scope, version} of legend.mailboxes) {
    if (versions[scope] !== version) await request('legend.card', {scope});
  }
}

on('card', (card) => tell({card}));

/** Opens the chat of the notification that was tapped last. */
async function followTap() {
  if (tab.state.screen !== 'main') return;
  const cache = await caches.open('notifications');
  const kept = await cache.match('/tap');
  if (!kept) return;
  const {chat, at} = await kept.json();
  if (await cache.delete('/tap') && Date.now() - at < tapPatienceMs) request('tapped', {chat}).then(noteInput);
}

let shownScreen = '';

on('state', ({screen, step}) => {
  if (shownScreen === (step || screen)) return;
  shownScreen = step || screen;
  if (step === 'cluster' || step === 'moved' || step === 'choose') { // there is no account
    tell({legend: {unread: 0, unsent: 0, mailboxes: [], chats: {}}, visible: true});
  }
  if (screen === 'main') tell({hide: 'test'});
  followTap();
});

document.addEventListener('visibilitychange', () => {
  askForLegend();
  followTap();
});

if ('serviceWorker' in navigator) {
  navigator.serviceWorker.addEventListener('message', ({data}) => data.tapped && followTap());
}
