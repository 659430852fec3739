// Touch screens: long press, swipe to reply, and the on-screen keyboard.
import {local, openMenu, report} from './controls.js';
import {all, byId, within} from './dom.js';
import {t} from './language.js';
import {noteInput} from './presence.js';
import {on, request, tab} from './socket.js';

const longPressMs = 450;
const slopPx = 10;
const swipePx = 64;
// The system's Back gesture begins at the edge of the screen.
const edgePx = 24;

const touchOnly = matchMedia('(pointer: coarse) and (hover: none)');
const text = /** @type {HTMLTextAreaElement} */ (byId('text'));

/**
 * The finger that is on a chat or a message.
 * @type {{owner: HTMLElement, x: number, y: number, timer: number, state: 'down' | 'swiping' | 'held'} | null}
 */
let touch = null;

function vibrate() {
  const mayVibrate = 'vibrate' in navigator && navigator.userActivation && navigator.userActivation.hasBeenActive;
  if (mayVibrate) navigator.vibrate(10);
}

function endTouch() {
  if (!touch) return;
  clearTimeout(touch.timer);
  touch.owner.style.removeProperty('--swipe');
  touch = null;
}

function hold() {
  if (!touch) return;
  touch.state = 'held';
  vibrate();
  const held = all('.stack', touch.owner)[0] || touch.owner;
  openMenu(touch.owner, held.getBoundingClientRect());
  uncover(held, touch.y);
}

/** Undoes uncover. */
let restore = () => {};

/**
 * Marks a message or chat, and moves its list up while the menu would cover it. Of a tall message, the part that
 * was held stays in view.
 * @param {HTMLElement} held
 * @param {number} y where the finger is
 */
function uncover(held, y) {
  const [menu] = all('#menu dialog');
  const list = /** @type {HTMLElement | null} */ (held.closest('.scroll'));
  if (!menu || !list) return;
  const box = held.getBoundingClientRect();
  const cover = menu.getBoundingClientRect();
  const limit = cover.top - slopPx;
  const room = Math.max(box.top - list.getBoundingClientRect().top, y + swipePx - limit);
  const overlaps = box.bottom > limit && box.top < cover.bottom;
  restore();
  list.style.setProperty('--lift', `${overlaps ? Math.max(0, Math.min(box.bottom - limit, room)) : 0}px`);
  list.classList.add('lifted');
  held.style.setProperty('--held', '1');
  restore = () => {
    list.classList.remove('lifted');
    held.style.removeProperty('--held');
  };
}

on('patched', () => byId('menu').firstChild || restore());

addEventListener('touchstart', (event) => {
  endTouch();
  const owner = within(event, '[data-menu]');
  if (!owner || event.touches.length > 1 || within(event, 'input, #composer')) return;
  const {clientX: x, clientY: y} = event.touches[0];
  touch = {owner, x, y, state: 'down', timer: setTimeout(hold, longPressMs)};
});

/**
 * Returns how far a finger has moved in the direction of writing.
 * @param {number} from
 * @param {Touch} finger
 */
const advance = (from, finger) => (finger.clientX - from) * (document.dir === 'rtl' ? -1 : 1);

addEventListener('touchmove', ({touches: {0: finger}}) => {
  if (!touch || touch.state === 'held') return;
  const [along, across] = [advance(touch.x, finger), Math.abs(finger.clientY - touch.y)];
  if (touch.state === 'down') {
    if (Math.hypot(along, across) < slopPx) return;
    const canReply = tab.state.canWrite && touch.owner.querySelector('[data-do="reply"]');
    if (!canReply || along < 2 * across || Math.min(touch.x, innerWidth - touch.x) < edgePx) return endTouch();
    clearTimeout(touch.timer);
    touch.state = 'swiping';
  }
  touch.owner.style.setProperty('--swipe', String(Math.max(0, Math.min(1.25, along / swipePx))));
});

addEventListener('touchend', (event) => {
  if (touch && touch.state !== 'down' && event.cancelable) event.preventDefault(); // no click follows
  if (touch && touch.state === 'swiping' && advance(touch.x, event.changedTouches[0]) >= swipePx) {
    vibrate();
    request('reply', {message: touch.owner.dataset.message});
    text.focus(); // Safari shows the keyboard only during a gesture
  }
  endTouch();
}, {passive: false});

addEventListener('touchcancel', endTouch);

// Android reports a long press as a context menu too, and iOS does not.
addEventListener('contextmenu', (event) => {
  if (!touch) return;
  event.preventDefault();
  event.stopImmediatePropagation();
}, true);

// On-screen keyboards have no Shift+Enter, so Enter starts a new line and the button sends.
byId('composer').addEventListener('keydown', (event) => {
  const plainEnter = event.key === 'Enter' && !event.ctrlKey && !event.metaKey;
  if (touchOnly.matches && plainEnter && event.target === text && byId('suggestions').hidden) event.stopPropagation();
}, true);

// On a phone the page appears because its user has come, who needs no notification of what it then fetches.
const noteArrival = () => touchOnly.matches && !document.hidden && noteInput();
document.addEventListener('visibilitychange', noteArrival);
noteArrival();

// The attribute keeps a draft out of the browser's saved session, but on Android it also ends word suggestions.
if (touchOnly.matches) text.removeAttribute('autocomplete');

// The send button leaves the focus in the text, so that the keyboard stays.
all('#composer [data-local="send"]').forEach((button) => button.onmousedown = (event) => event.preventDefault());

// Safari does not shrink the page for the keyboard, but scrolls it.
const viewport = window.visualViewport;
if (viewport) {
  const fit = () => {
    const covered = viewport.scale < 1.01 && viewport.height < document.documentElement.clientHeight - 1;
    document.documentElement.toggleAttribute('data-keyboard', covered);
    document.documentElement.style.setProperty('--visible', `${viewport.height}px`);
    if (covered) scrollTo(0, 0);
  };
  viewport.addEventListener('resize', fit);
  viewport.addEventListener('scroll', fit);
}

local.paste = async (button) => {
  const form = /** @type {HTMLFormElement} */ (button.closest('form'));
  try {
    /** @type {HTMLInputElement} */ (form.querySelector('input')).value = await navigator.clipboard.readText();
    form.requestSubmit();
  } catch (error) {
    report(form, t('The browser did not allow pasting. Touch and hold the field instead.'));
  }
};
