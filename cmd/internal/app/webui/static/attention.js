// Getting the user's attention: notifications, the title, and the window itself.
import {mayPlay} from './calls-sound.js';
import {local} from './controls.js';
import {announce, byId, removeToast, toast} from './dom.js';
import {t} from './language.js';
import {isAttended, noteInput, onAttendance} from './presence.js';
import {on, request, tab} from './socket.js';
import {transport} from './transport.js';

let unread = 0;
let ringing = false;
/** By which the desktop finds this window. */
let mark = '';

// The title is kept in the browser's history, so it names nobody.
function showTitle() {
  const title = ringing ? `${t('Incoming call')} – Starling` : unread ? `Starling (${unread})` : 'Starling';
  document.title = mark ? `${title} ${mark}` : title;
}

on('unread', (count) => {
  unread = count;
  showTitle();
});
on('call', (call) => {
  ringing = Boolean(call && call.state === 'ringing');
  showTitle();
});

const permission = () => transport.permission();

let reported = '';

/** Tells the client what this tab can do, so that it chooses who notifies and rings. */
export function reportPresence() {
  document.body.dataset.notifications = permission();
  document.body.toggleAttribute('data-silent', Boolean(tab.state.ringsOnlyHere) && !mayPlay());
  const flag = (/** @type {boolean} */ on) => on ? '1' : '';
  const now = {focused: flag(document.hasFocus()), attended: flag(isAttended()),
    notify: flag(permission() === 'granted'), play: flag(mayPlay())};
  if (JSON.stringify(now) !== reported) request('presence', now);
  reported = JSON.stringify(now);
}

for (const name of ['focus', 'blur', 'click', 'keyup']) addEventListener(name, reportPresence);
onAttendance(reportPresence);
on('hello', () => reported = '');
/** Whether the page showed the open profile at the last change of its state. */
let wasOpen = false;

on('state', ({screen, step}) => {
  if (screen !== 'ended') reportPresence();
  if (wasOpen && step === 'locked') removeToast(); // it may name somebody
  wasOpen = screen === 'main';
  if (screen === 'main') return;
  unread = 0;
  ringing = false;
  showTitle();
  byId('live').textContent = '';
  shown.forEach((remove) => remove());
  shown.clear();
});

local['allow-notifications'] = async () => {
  if (permission() === 'default') await Notification.requestPermission();
  reportPresence();
  if (permission() === 'granted') return;
  toast(t('The browser blocks notifications. Allow them in its settings for this page.'));
};

let asked = false;

// Browsers ask only after a gesture; the first message that the user sends is a fitting one.
byId('text').addEventListener('keydown', ({key}) => {
  if (key === 'Enter' && permission() === 'default' && !asked) {
    asked = true;
    Notification.requestPermission().then(reportPresence);
  }
});

on('read-aloud', announce);

/**
 * The functions that remove the notification of each chat, and that of a call, by tag.
 * @type {Map<string, () => void>}
 */
const shown = new Map();

/** @typedef {{Tag: string, Chat: string, Conversation: string, Title: string, Body: string, Urgent: boolean}} Notice */

on('notify', (/** @type {Notice} */ n) => {
  if (!n.Title) {
    const remove = shown.get(n.Tag);
    shown.delete(n.Tag);
    return remove && remove();
  }
  if (permission() !== 'granted') return;
  const options = {body: n.Body, tag: n.Tag, renotify: true, icon: '/static/logo.svg', requireInteraction: n.Urgent,
    data: {chat: n.Chat}};
  shown.set(n.Tag, transport.notify(n.Title, options, () => {
    request('open', {peer: n.Conversation}).then(noteInput); // the chat that was open before is not seen
  }));
});

on('raise', (/** @type {string} */ text) => {
  mark = text;
  showTitle();
  if (mark) focus();
});
on('run', ({action, args}) => request(action, args).then((error) => error && toast(error)));

local.quit = () => request('quit'); // its reply may not arrive, which is no error
