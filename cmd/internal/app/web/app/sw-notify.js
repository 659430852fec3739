// Part of the service worker: all notifications of the web app, its badge, and the reminder of unsent messages.
//
// A push message has marks, each with the place of a message in its mailbox and a tag. The legend, which the client
// writes (webui/legend.go), turns those into chats, and sw-notes.js reads their notes. So no text from a node is
// ever shown.
/* global sw, tellPages, messages, bytesOf, isMarked, adoptCard, tidyCards, readNote */

/**
 * @typedef {object} Legend
 * @property {number} unread
 * @property {number} unsent
 * @property {{scope: string, chat: string, fetched: number, version: string}[]} mailboxes
 * @property {Record<string, {name: string, unread: number, key?: string, group?: boolean, previews?: boolean}>} chats
 *   by their tag
 */

/**
 * @typedef {object} Mark
 * @property {string} scope
 * @property {number} seq
 * @property {string} chat '' if the legend does not know it
 * @property {boolean} [joining] it is about joining a group, and no message
 * @property {string} [tag] in base64; it is not stored
 * @property {string} [note] likewise
 */

/** @type {Legend} */
const emptyLegend = {unread: 0, unsent: 0, mailboxes: [], chats: {}};

// Cache Storage erases what is deleted from it, and IndexedDB does not.
const notifyCache = 'notifications';
const maxMarks = 1000;
/** A chat's further messages within this time change its notification silently. */
const alertEveryMs = 15000;
/** The time that an app in the background gets to send its messages, before the user is reminded. */
const sendPatienceMs = 15000;

/**
 * @template T
 * @param {string} name
 * @param {T} missing
 * @returns {Promise<T>}
 */
const recall = (name, missing) => caches.match(`/${name}`, {cacheName: notifyCache})
    .then((kept) => kept ? kept.json() : missing).catch(() => missing);

/**
 * Stores a value. If the storage is full, the old one must not stay in its place.
 * @param {string} name
 * @param {unknown} value
 */
const remember = (name, value) => caches.open(notifyCache).then((cache) =>
  cache.put(`/${name}`, new Response(JSON.stringify(value))).catch(() => cache.delete(`/${name}`))).catch(() => {});

/**
 * Returns a message in the language that the page had last. The build defines the constant messages.
 * @param {string} id
 * @param {{count: number}} [values]
 */
async function t(id, values = {count: 0}) {
  const {count} = values;
  const tag = await recall('language', 'en');
  const place = messages.ids.indexOf(id);
  const message = messages.texts[tag] && messages.texts[tag][place] || messages.texts.en[place] || id;
  const forms = typeof message === 'string' ? {other: message} : message;
  return (forms[new Intl.PluralRules(tag).select(count)] || forms.other).replace('{count}', String(count));
}

/** @type {Promise<unknown>} */
let notifying = Promise.resolve();

/**
 * Runs changes one at a time. Chromium can also lose a notification that is listed while it is being shown.
 * @param {() => Promise<unknown>} change
 */
function serially(change) {
  notifying = notifying.then(change).catch(() => {}); // the permission may be gone
  return notifying;
}

/**
 * @param {string} [tag]
 * @returns {Promise<Notification[]>}
 */
const listed = (tag) => sw.registration.getNotifications({tag}).catch(() => []);

/**
 * Shows a notification in place of the one with its tag, which iOS does not do by itself.
 * @param {string} title
 * @param {NotificationOptions} options
 */
async function replace(title, options) {
  const older = await listed(options.tag);
  const now = Date.now();
  const recent = options.tag !== 'call' && older.find(({data}) => data && now - data.alertedAt < alertEveryMs);
  older.forEach((notification) => notification.close());
  await sw.registration.showNotification(title, {...options, icon: '/app/icon.png', renotify: !recent,
    silent: Boolean(recent), data: {...options.data, alertedAt: recent ? recent.data.alertedAt : now}});
}

/** @param {number} count */
const setBadge = (count) => sw.navigator.setAppBadge && sw.navigator.setAppBadge(count).catch(() => {});

/**
 * Returns the chat whose key made a tag, or ''; see docs/internals/formats.
 * @param {Legend} legend
 * @param {Uint8Array} tag
 */
async function senderOf(legend, tag) {
  const found = await Promise.all(Object.entries(legend.chats).map(async ([chat, {key}]) =>
    key && await isMarked(key, tag, tag.subarray(8)) ? chat : ''));
  return found.find(Boolean) || '';
}

/**
 * Returns the marks of a payload. One that is malformed counts as one message.
 * @param {Legend} legend
 * @param {any} payload
 * @returns {Promise<Mark[]>}
 */
async function marksOf(legend, payload) {
  const marks = [];
  try {
    const scope = String(payload.scope);
    const mailbox = legend.mailboxes.find((m) => m.scope === scope);
    for (const [seq, tag, note] of payload.marks) {
      const chat = mailbox ? mailbox.chat || await senderOf(legend, bytesOf(tag)) : '';
      const direct = mailbox && !mailbox.chat;
      const joining = tag === '' || Boolean(direct && chat && legend.chats[chat].group);
      marks.push({scope, seq: Number(seq), chat, joining, tag, note});
    }
  } catch (error) {
    marks.length = 0;
  }
  return marks.length > 0 ? marks : [{scope: '', seq: Date.now(), chat: ''}];
}

/**
 * Returns the marks of messages that the client does not have, each once.
 * @param {Legend} legend
 * @param {Mark[]} marks
 */
function unfetched(legend, marks) {
  const fetched = new Map(legend.mailboxes.map((m) => [m.scope, m.fetched]));
  const distinct = new Map(marks.map((mark) => [`${mark.scope} ${mark.seq}`, mark]));
  return [...distinct.values()].filter(({scope, seq}) => seq > (fetched.get(scope) || 0)).slice(-maxMarks);
}

/**
 * Returns what marks add to the badge. Those about joining count once for each group, because a request has a second
 * one for its name.
 * @param {Mark[]} marks
 */
function countOf(marks) {
  const joining = marks.filter((mark) => mark.joining);
  return marks.length - joining.length + new Set(joining.map((mark) => mark.chat)).size;
}

/** @param {string} text that may run in another direction than its surroundings */
const isolated = (text) => `\u2068${text}\u2069`;

/**
 * Returns the body of a chat's notification: what is known of the newest message, and how many are unread.
 * @param {Legend} legend
 * @param {Mark} newest
 * @param {number} count
 */
async function bodyOf(legend, newest, count) {
  const {group = false, previews = false} = legend.chats[newest.chat] || {};
  // A message that the client has fetched may have been deleted since.
  const {writer, text} = await readNote(newest, group, previews && unfetched(legend, [newest]).length > 0);
  const lines = [];
  if (writer) lines.push(`${isolated(writer)}: ${isolated(text || await t('New message'))}`);
  else if (text) lines.push(text);
  if (count > 1) lines.push(await t('{count} new messages', {count}));
  return lines.join('\n') || t('New message');
}

/** @param {any} payload */
async function showPush(payload) {
  if (payload.kind === 'test') {
    await replace('Starling', {body: await t('Notifications work'), tag: 'test'});
    return tellPages({pushed: 'test'});
  }
  const legend = await recall('legend', emptyLegend);
  const about = (/** @type {string} */ chat) => legend.chats[chat] || {name: 'Starling', unread: 0};
  const fresh = await marksOf(legend, payload);
  await tidyCards(legend).catch(() => {}); // a full storage must not cost the notification
  if (payload.kind === 'call') {
    const [{chat}] = fresh.slice(-1);
    const body = await t('Incoming or missed call');
    return replace(about(chat).name, {body, tag: 'call', data: {chat, pushed: true},
      requireInteraction: true, vibrate: [400, 200, 400, 200, 400]});
  }
  const bare = fresh.map(({scope, seq, chat, joining}) => ({scope, seq, chat, joining}));
  const marks = unfetched(legend, [...await recall('marks', []), ...bare]);
  await remember('marks', marks);
  setBadge(legend.unread + countOf(marks));
  for (const chat of new Set(fresh.map((mark) => mark.chat))) {
    const count = about(chat).unread + marks.filter((mark) => mark.chat === chat && !mark.joining).length;
    const own = fresh.filter((mark) => mark.chat === chat);
    let body = await bodyOf(legend, own[own.length - 1], count);
    if (own.some((mark) => mark.joining)) {
      const waiting = chat && !legend.mailboxes.some((mailbox) => mailbox.chat === chat);
      body = waiting ? await t('You have been let in') : await t('Somebody has asked to join');
    }
    await replace(about(chat).name, {body, tag: chat || 'message', data: {chat, pushed: true}});
  }
}

// Every push must show a notification: Safari ends the subscription of an app that shows none.
sw.onpush = (/** @type {any} */ event) => event.waitUntil(serially(async () => {
  const payload = await Promise.resolve().then(() => event.data.json()).catch(() => null);
  await showPush(payload || {});
}));

/**
 * Stores the client's legend, and closes the notifications that it has settled.
 * @param {Legend} legend
 * @param {boolean} visible the user sees the app
 */
async function adoptLegend(legend, visible) {
  await remember('legend', legend);
  await tidyCards(legend);
  const known = (/** @type {Mark} */ mark) => legend.mailboxes.some(({scope}) => scope === mark.scope);
  const marks = unfetched(legend, await recall('marks', [])).filter((mark) => !visible || known(mark));
  await remember('marks', marks);
  setBadge(legend.unread + countOf(marks));
  for (const notification of await listed()) {
    const {tag, data} = notification;
    const chat = legend.chats[tag];
    const pushed = Boolean(data && data.pushed);
    const read = chat && chat.unread === 0 && !marks.some((mark) => mark.chat === tag);
    // The page removes the notification of a call that rings.
    const seen = visible && !chat && tag !== 'test' && (tag !== 'call' || pushed);
    if (read && (pushed || visible) || seen || tag === 'unsent' && legend.unsent === 0) notification.close();
  }
}

const anyPageIsVisible = async () =>
  (await sw.clients.matchAll()).some((/** @type {any} */ page) => page.visibilityState === 'visible');

/** Reminds the user of messages that only the open app can send. */
async function remind() {
  await new Promise((resolve) => setTimeout(resolve, sendPatienceMs));
  await serially(async () => {
    const {unsent} = await recall('legend', emptyLegend);
    if (unsent === 0 || await anyPageIsVisible() || (await listed('unsent')).length > 0) return;
    const body = unsent === 1 ? await t('Open Starling to send your message') :
      await t('Open Starling to send your {count} messages', {count: unsent});
    await replace('Starling', {body, tag: 'unsent'});
  });
}

// The browser fires this event once it is online, also while the app is closed.
sw.onsync = (/** @type {any} */ event) => event.waitUntil(remind());

sw.addEventListener('message', (/** @type {any} */ event) => {
  const {show, hide, legend, card, visible, language} = event.data;
  if (language) event.waitUntil(serially(() => remember('language', language)));
  if (show) event.waitUntil(serially(() => replace(show.title, show.options)));
  if (hide) event.waitUntil(serially(async () => (await listed(hide)).forEach((shown) => shown.close())));
  if (legend) event.waitUntil(serially(() => adoptLegend(legend, visible)));
  if (card) event.waitUntil(serially(async () => adoptCard(await recall('legend', emptyLegend), card)));
  if (legend && legend.unsent > 0 && (!visible || !navigator.onLine)) {
    // Without Background Sync, the only moment for the reminder is now.
    event.waitUntil(Promise.resolve().then(() => sw.registration.sync.register('unsent')).catch(remind));
  }
});

// Only the client can register a new subscription, and a service worker cannot open its profile.
sw.onpushsubscriptionchange = (/** @type {any} */ event) => event.waitUntil(serially(async () => {
  await tellPages({resubscribed: true});
  if (await anyPageIsVisible()) return;
  await replace('Starling', {body: await t('Open Starling to keep getting notifications'), tag: 'renew'});
}));

// The tap is stored for the page to read: iOS starts a closed app at its first address, and drops early messages.
sw.onnotificationclick = (/** @type {any} */ event) => event.waitUntil((async () => {
  const {data} = event.notification;
  event.notification.close();
  if (data && 'chat' in data) await remember('tap', {chat: data.chat, at: Date.now()});
  await tellPages({tapped: true});
  const [page] = await sw.clients.matchAll();
  return page ? page.focus() : sw.clients.openWindow('/');
})());
