// Starts the web app: the stored version, the client's worker, and then the graphical client's page.
import {local} from '../static/controls.js';
import {toast} from '../static/dom.js';
import {t} from '../static/language.js';
import {on, request, tab} from '../static/socket.js';
import {connectPage} from './bridge.js';
import {showCaption} from './caption.js';
import {actions, ask, gate, scriptURL, show} from './gate.js';
import {
  deviceName, firstSocketKey, hadAccount, markAccount, mustInstall, protectStorage, suggestInstalling,
} from './install.js';
import {readLastList, showLastList} from './last-list.js';
import {forgetLink, homeLink, isInvitation, leadsToCluster, offerToCopy, pendingLink, takeLink} from './links.js';
import './notify.js';
import './push.js';
import './share-target.js';
import './unsent.js';
import {useStoredVersion} from './versions.js';

/** @type {Worker | null} */
let worker = null;
let stopped = false;

const stopPatienceMs = 1000;
const yieldPatienceMs = 10000;

/** Ends the client, after it has saved the draft. The store survives an end at any moment. */
async function stop() {
  stopped = true;
  if (tab.state.screen === 'main') {
    dispatchEvent(new Event('pagehide'));
    await Promise.race([request('saved'), new Promise((resolve) => setTimeout(resolve, stopPatienceMs))]);
  }
  if (worker) worker.terminate();
  document.querySelectorAll('dialog').forEach((dialog) => dialog.remove()); // they would cover the gate
}

/**
 * @param {string} screen
 * @param {string} [detail]
 */
function halt(screen, detail) {
  if (stopped) return;
  show(screen, detail);
  stop();
}

/** The time for which the app must have run before it restarts by itself again. */
const restartEveryMs = 60 * 1000;

/** Starts the app again after the browser has closed its files, as WebKit can. */
function restartOnce() {
  const key = 'starling-restarted';
  if (Date.now() - Number(sessionStorage.getItem(key)) < restartEveryMs) {
    return halt('stopped', t('The browser has closed the app’s files.'));
  }
  sessionStorage.setItem(key, String(Date.now()));
  location.reload();
}

/** Starts the client. Only one tab can run it. */
function startClient() {
  const tabs = new BroadcastChannel('starling');
  const started = new Worker(scriptURL('/app/worker.js'), {type: 'module'});
  worker = started;
  started.onerror = ({message}) => halt('stopped', message);
  started.postMessage({start: deviceName(), firstSocket: localStorage.getItem(firstSocketKey)});
  let locked = false;
  actions.take = () => {
    if (stopped) {
      sessionStorage.setItem('starling-take', '1');
      return location.reload();
    }
    show('loading');
    tabs.postMessage('yield');
    // A frozen tab does not answer. Closing it frees the profile.
    setTimeout(() => locked || show('elsewhere', t('The other tab does not answer. Close it.')), yieldPatienceMs);
  };
  tabs.onmessage = () => halt('elsewhere');
  // A page that the browser keeps for its Back button would hold the profile's files.
  addEventListener('pagehide', ({isTrusted}) => isTrusted && started.terminate());
  addEventListener('pageshow', ({persisted}) => persisted && location.reload());
  const taking = sessionStorage.getItem('starling-take');
  if (taking) actions.take();
  sessionStorage.removeItem('starling-take');
  connectPage(started);
  const shown = () => started.postMessage({shown: true});
  let listed = false;
  on('unread', () => { // it comes with the list of chats
    if (!listed) shown();
    listed = true;
  });
  on('state', ({screen}) => screen === 'start' && shown());
  started.onmessage = ({data}) => {
    locked = locked || data.locked;
    if (data.firstSocket) localStorage.setItem(firstSocketKey, data.firstSocket);
    if (data.locked && gate.dataset.show === 'elsewhere') show('loading');
    if (data.failed === 'closed') restartOnce();
    else if (data.failed) halt(data.failed, data.detail);
    if (data.waiting && !taking) show('elsewhere');
  };
}

const retryEveryMs = 5000;
let retryTimer = 0;
/** Whether the servers of the waiting link have not answered. */
let unanswered = false;

/** Passes the waiting link to the client. A link to a person or a group waits until there is an account. */
async function followLink() {
  const link = pendingLink();
  const {screen, step} = tab.state;
  if (!link || stopped) return;
  const takesIt = step === 'cluster' || step === 'moved' || step === 'choose';
  if (screen === 'main') forgetLink();
  else if (!takesIt) return;
  else if (!leadsToCluster(link)) return followHomeLink();
  clearTimeout(retryTimer);
  unanswered = false;
  const error = await request('follow', {link});
  if (stopped || screen !== 'main' && !pendingLink()) return;
  if (unanswered) return retryLink();
  if (gate.dataset.show === 'unreachable') show('');
  if (error) toast(error);
}

function retryLink() {
  show('unreachable');
  clearTimeout(retryTimer);
  retryTimer = setTimeout(followLink, retryEveryMs);
}

on('link-unanswered', () => unanswered = true);
actions.follow = followLink;
actions['forget-link'] = () => {
  forgetLink();
  show('');
};

async function followHomeLink() {
  const link = await homeLink();
  if (link) await request('follow', {link});
}

local['restore-here'] = async () => {
  const link = await homeLink();
  const error = link ? await request('start.cluster', {link}) :
    t('This site did not answer with its server link. Check your connection, or paste the link.');
  if (error) toast(error);
  else request('start.step', {name: 'restore'});
};

/** Prepares a browser without an account for the first screen. */
async function welcome() {
  if (hadAccount()) {
    await ask('evicted');
    markAccount(false);
    if (!pendingLink()) followHomeLink();
  } else {
    await suggestInstalling();
  }
  if (stopped) return;
  show('');
  followLink();
}

let seen = '';

/** @param {import('../static/socket.js').State} state */
function onState({screen, step}) {
  const before = seen;
  seen = step === 'cluster' || step === 'moved' || step === 'choose' ? 'new' : step || screen;
  if (seen === before || stopped) return;
  if (seen === 'new' && !before) return welcome();
  show('');
  if (seen === 'new') markAccount(false);
  if (seen === 'new' && (before === 'offer' || before === 'pair')) forgetLink(); // the user has declined it
  if (!['main', 'phrase', 'locked'].includes(seen)) return;
  markAccount(true);
  if (!document.body.dataset.persistent) protectStorage();
  const link = pendingLink();
  if (before && before !== 'locked' && leadsToCluster(link)) {
    forgetLink();
    // An account that was linked or restored has yet to get the invitation's contact and groups.
    if (seen === 'main' && isInvitation(link)) request('follow', {link, used: '1'});
  }
  followLink();
}

/** @param {string} link the one that has opened the app, or '' */
function introduce(link) {
  offerToCopy(link);
  showCaption(link);
}

async function boot() {
  if (gate.dataset.show === 'unsupported') return; // see support.js
  introduce(location.hash ? location.href : '');
  try {
    if (mustInstall()) return show('install-ios');
    await navigator.storage.getDirectory();
    takeLink();
  } catch (error) {
    return show('storage', String(error));
  }
  introduce(pendingLink());
  // This event precedes hashchange, at which the page would take the link for a launch code.
  addEventListener('popstate', () => {
    if (!location.hash) return;
    takeLink();
    followLink();
  });
  if (!await useStoredVersion(stop)) return;
  const lastList = readLastList();
  startClient();
  on('state', onState);
  await import('../static/main.js'); // the page's scripts load while the program does
  if (showLastList(await lastList) && gate.dataset.show === 'loading') show('');
}

boot().catch((error) => halt('stopped', String(error)));
