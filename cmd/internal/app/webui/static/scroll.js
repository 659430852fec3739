// Keeps the thread still while it changes, loads more of it, and marks it as read.
import {all, byId, hasDialog, within} from './dom.js';
import {t} from './language.js';
import {isAttended, onAttendance} from './presence.js';
import {on, request, tab} from './socket.js';

const scroller = byId('scroller');
const rows = byId('rows');
const toEnd = byId('to-end');

/** Whether the newest message is in view, and stays there. */
let following = true;

/**
 * The visible messages before an update, and their distances from the top.
 * @type {[HTMLElement, number][]}
 */
let visible = [];

/**
 * Where the server has asked to go.
 * @type {{seq: number, flash?: boolean} | null}
 */
let target = null;

/** The message that the server's window is centred on; '0' for the end. */
let centre = '0';

/** The number of requests for another window that the server has yet to answer. */
let loading = 0;

/** The window follows when the view is this many rows from its centre. It reaches up to 75 each way. */
const slack = 20;

/**
 * The replies from which the user has jumped to a quoted message, the latest jump last.
 * @type {string[]}
 */
let replies = [];

/** @param {string | number} seq */
const rowOf = (seq) => rows.querySelector(`[data-seq="${seq}"]`);
/** @param {Element} row */
const offset = (row) => row.getBoundingClientRect().top - scroller.getBoundingClientRect().top;
const hasNewer = () => Boolean(rows.querySelector('[data-more="newer"]'));
const below = () => scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight;

function visibleRows() {
  const {scrollTop, clientHeight} = scroller;
  return all('[data-seq]', rows).filter((row) =>
    row.offsetTop + row.offsetHeight > scrollTop && row.offsetTop < scrollTop + clientHeight);
}

/** Returns the message on which the window should be centred. */
function wantedCentre() {
  const hasOlder = Boolean(rows.querySelector('[data-more="older"]'));
  const reach = scroller.clientHeight;
  const short = hasOlder && scroller.scrollTop < reach || hasNewer() && below() < reach;
  if (following && !short) return '0';
  const inView = visibleRows();
  const middle = inView[inView.length >> 1];
  if (!middle) return centre;
  const messages = all('[data-seq]', rows);
  const at = messages.findIndex((row) => row.dataset.seq === centre);
  const moved = messages.indexOf(middle) - at;
  const far = at < 0 || hasOlder && moved <= -slack || hasNewer() && moved >= slack;
  return (short || far) && middle.dataset.seq || centre;
}

/**
 * Waits for another window. Scrolling asks for none meanwhile, because that would undo a jump.
 * @param {Promise<string>} asked the request
 */
async function load(asked) {
  loading++;
  const error = await asked;
  loading--;
  settle();
  return error;
}

/**
 * Goes to a message.
 * @param {string} seq
 * @param {string[]} back the replies to which the arrow then leads
 * @returns {Promise<boolean>} whether the server has answered
 */
async function jump(seq, back) {
  if (await load(request('open', {peer: tab.state.peer, at: seq}))) return false;
  replies = back;
  updateArrow();
  return true;
}

/** Goes back to the last reply that still exists, or else to the end. */
async function followArrow() {
  const reply = replies[replies.length - 1];
  if (!reply) load(request('open', {peer: tab.state.peer, end: '1'}));
  else if (await jump(reply, replies.slice(0, -1)) && !rowOf(reply)) followArrow();
}

/**
 * Reports whether a message is well in view, or above it.
 * @param {string} seq
 */
function isReached(seq) {
  const row = rowOf(seq);
  return Boolean(row && offset(row) + Math.min(row.clientHeight, scroller.clientHeight / 2) <= scroller.clientHeight);
}

function updateArrow() {
  replies = replies.filter((seq) => !isReached(seq));
  const nearEnd = following || below() < 200 && !hasNewer() && !tab.state.unread;
  toEnd.hidden = nearEnd && !replies.length;
  toEnd.setAttribute('aria-label', replies.length ? t('Back to the reply') : t('Go to the newest message'));
  /** @type {HTMLElement} */ (toEnd.lastElementChild).textContent = String(tab.state.unread || '');
}

/** Records the position, and asks for another window long before this one runs out. */
function settle() {
  if (!tab.state.peer || !scroller.clientHeight) return;
  following = below() < 8 && !hasNewer();
  updateArrow();
  const wanted = loading || target ? centre : wantedCentre();
  if (wanted !== centre) {
    centre = wanted;
    load(request('scroll', {at: centre}));
  }
  markRead();
}

let marking = false;
let markedUpTo = '';

/** Returns the last message of somebody else whose end the user has scrolled to, or ''. */
function lastSeen() {
  const end = scroller.scrollTop + scroller.clientHeight;
  const row = all('.msg[data-message]:not(.mine)', rows).filter((r) => r.offsetTop + r.offsetHeight <= end).pop();
  return scroller.clientHeight && row && row.dataset.message || '';
}

async function markRead() {
  const {peer, unread, marked, canWrite, type} = tab.state;
  const seen = isAttended() && !hasDialog() && document.body.dataset.call !== 'full';
  if (marking || !seen || !(unread || marked) || !canWrite && type !== 'group') return;
  const message = following ? '' : lastSeen();
  if (!following && (!message || message === markedUpTo)) return;
  marking = true;
  markedUpTo = message;
  await request('read', {peer, message});
  setTimeout(() => {
    marking = false;
    markRead();
  }, 500);
}

on('reveal', (value) => {
  target = value;
  replies = []; // jump sets them afterwards
});

on('patching', () => {
  // A scroll that has not raised its event yet still counts.
  following = following && below() < 8;
  visible = following ? [] : visibleRows().map((row) => [row, offset(row)]);
});

on('patched', () => {
  const kept = visible.find(([row]) => row.isConnected);
  if (target) {
    const row = rowOf(target.seq);
    const line = !target.flash && row && document.getElementById('unread-line');
    if (line) scroller.scrollTop += offset(line) - 48;
    else if (row) scroller.scrollTop += offset(row) - Math.max(16, (scroller.clientHeight - row.clientHeight) / 2);
    else scroller.scrollTop = scroller.scrollHeight;
    if (row && target.flash) row.animate({backgroundColor: ['#7a7fff55', '#7a7fff00']}, 1800);
    centre = target.flash || hasNewer() ? String(target.seq) : '0';
    target = null;
  } else if (following) {
    scroller.scrollTop = scroller.scrollHeight;
  } else if (kept && Math.abs(offset(kept[0]) - kept[1]) >= 0.5) {
    scroller.scrollTop += offset(kept[0]) - kept[1];
  }
  settle();
});

scroller.addEventListener('scroll', settle, {passive: true});
toEnd.addEventListener('click', followArrow);
rows.addEventListener('click', (event) => {
  const quote = within(event, '.quote[data-at]:not([data-do])');
  const reply = within(event, '[data-seq]');
  if (quote && reply) jump(quote.dataset.at || '', [...replies, reply.dataset.seq || '']);
});
onAttendance(markRead);

// The composer grows, the window is resized, or a panel opens.
const resized = new ResizeObserver(() => {
  if (following) scroller.scrollTop = scroller.scrollHeight;
});
resized.observe(scroller);
resized.observe(rows);

// Long lists grow when their ends come into view.
const ends = new IntersectionObserver((entries) => entries.filter((e) => e.isIntersecting).forEach(({target: end}) => {
  ends.unobserve(end);
  request('more', {of: end.getAttribute('data-more') || ''});
}));

/** @type {WeakSet<Element>} */
const observed = new WeakSet();

on('patched', () => {
  for (const end of all('#list [data-more], #details [data-more], #page [data-more]')) {
    if (!observed.has(end)) ends.observe(end);
    observed.add(end);
  }
});
