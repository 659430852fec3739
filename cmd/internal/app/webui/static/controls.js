// Buttons, forms and dialogs. An element with data-do runs that action on the server, with its other data
// attributes as arguments. One with data-local runs a function that a module has registered.
import {all, byId, hasDialog, toast, within} from './dom.js';
import {t} from './language.js';
import {closeMenu, showMenu} from './menus.js';
import {on, request} from './socket.js';

/** @type {Record<string, (source: HTMLElement) => void>} */
export const local = {};

/** Where a menu appears. */
let anchor = new DOMRect();

/**
 * Shows an error in the form that caused it, or else as a toast.
 * @param {HTMLElement} source
 * @param {string} error
 */
export function report(source, error) {
  const line = source.isConnected && source.matches('form') && source.querySelector('.error');
  if (line) line.textContent = error;
  else if (error) toast(error);
}

/**
 * @param {HTMLElement} source
 * @param {import('./socket.js').Args} [more]
 */
function run(source, more = {}) {
  const {do: action = '', ...args} = source.dataset;
  const live = source instanceof HTMLInputElement;
  if (source.ariaBusy && !live) return;
  if (source.closest('dialog') && !('stay' in args)) args.close = '1';
  else if (!source.closest('dialog')) anchor = source.getBoundingClientRect();
  source.ariaBusy = 'true';
  report(source, '');
  request(action, {...args, ...more}).then((error) => {
    source.ariaBusy = null;
    if (error && live && source.type === 'checkbox') source.checked = !source.checked;
    report(source, error);
  });
}

/**
 * Opens the menu of a chat or a message.
 * @param {HTMLElement} owner
 * @param {DOMRect} at
 */
export function openMenu(owner, at) {
  anchor = at;
  showMenu(owner);
}

local.menu = (button) => openMenu(/** @type {HTMLElement} */ (button.closest('[data-menu]')),
    button.getBoundingClientRect());

const closeDialog = () => closeMenu() || request('dialog');

/**
 * @param {HTMLElement} spoiler
 * @param {Event} event
 */
function reveal(spoiler, event) {
  event.preventDefault();
  spoiler.toggleAttribute('data-revealed', true);
}

addEventListener('click', (event) => {
  const dialog = event.target;
  if (dialog instanceof HTMLDialogElement && !dialog.matches('.viewer')) {
    const box = dialog.getBoundingClientRect();
    const outside = event.x < box.left || event.x > box.right || event.y < box.top || event.y > box.bottom;
    if (outside && (dialog.matches('.menu') || !dialog.querySelector('input'))) closeDialog();
  }
  const spoiler = within(event, '.spoiler:not([data-revealed])');
  if (spoiler) return reveal(spoiler, event);
  const source = within(event, 'button, a, .face > [data-do]');
  if (!source) return;
  if (source.getAttribute('href') === '#') event.preventDefault();
  const {copy, local: name, do: action} = source.dataset;
  if (copy) {
    navigator.clipboard.writeText(copy).then(() => toast(t('Copied')), () => toast(t('The browser refused to copy')));
  }
  if (name) local[name](source);
  if (action) run(source);
});

// An entry closes its menu, once a link has been followed. One that opens a dialog leaves that to the dialog.
addEventListener('click', (event) => {
  const entry = within(event, '#menu :is(button, a):not([data-do="dialog"])');
  if (entry && entry.matches('a')) setTimeout(closeMenu);
  else if (entry) closeMenu();
});

addEventListener('keydown', (event) => {
  const spoiler = (event.key === 'Enter' || event.key === ' ') && within(event, '.spoiler:not([data-revealed])');
  if (spoiler) reveal(spoiler, event);
});

addEventListener('contextmenu', (event) => {
  const owner = within(event, '[data-menu]');
  if (!owner || String(getSelection())) return;
  event.preventDefault();
  openMenu(owner, new DOMRect(event.x, event.y));
});

addEventListener('submit', (event) => {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  if (form.dataset.local) return local[form.dataset.local](form);
  /** @type {Record<string, string[]>} */
  const fields = {};
  new FormData(form).forEach((value, name) => fields[name] = [...(fields[name] || []), String(value)]);
  const button = event.submitter;
  if (button instanceof HTMLButtonElement && button.name) fields[button.name] = [button.value];
  run(form, fields);
});

/** @type {Map<string, string>} */
const substitutes = new Map();
on('substitutes', (/** @type {string[]} */ pairs) => {
  for (let i = 0; i < pairs.length; i += 2) substitutes.set(pairs[i], pairs[i + 1]);
});

/**
 * Folds text as the server's naming.Fold does.
 * @param {string} text
 */
export function fold(text) {
  const accents = /(?=\p{Mn})[\u0300-\u036f\u0591-\u05c7\u064b-\u065f\u0670]/gu;
  const bare = text.normalize('NFKD').replace(accents, '').normalize('NFKC').toLowerCase();
  return Array.from(bare, (c) => substitutes.has(c) ? substitutes.get(c) : c).join('');
}

addEventListener('input', ({target: input}) => {
  if (!(input instanceof HTMLInputElement)) return;
  if (input.dataset.do) run(input, {value: input.type !== 'checkbox' ? input.value : input.checked ? 'on' : 'off'});
  if ('filter' in input.dataset && input.form) {
    for (const row of all('.people > [data-key]', input.form)) {
      row.hidden = !fold(row.dataset.words || '').includes(fold(input.value.trim()));
    }
  }
});

/**
 * Puts a menu below its anchor, or above it if there is no room.
 * @param {HTMLElement} menu
 */
function place(menu) {
  const margin = 8;
  const {offsetWidth: width, offsetHeight: height} = menu;
  const rightwards = document.dir === 'rtl' ? anchor.right - width < margin : anchor.left + width + margin < innerWidth;
  const left = Math.min(rightwards ? anchor.left : anchor.right - width, innerWidth - width - margin);
  const top = anchor.bottom + height + margin < innerHeight ? anchor.bottom + 4 : anchor.top - height - 4;
  menu.style.setProperty('--composer', `${byId('composer').offsetHeight}px`); // see phone.css
  menu.style.left = `${Math.max(margin, left)}px`;
  menu.style.top = `${Math.max(margin, top)}px`;
}

/**
 * What had the focus before the first of a series of dialogs.
 * @type {Element | null}
 */
let opener = null;

/** @param {HTMLElement} part gets the focus when the open dialog closes */
export function returnFocusTo(part) {
  opener = part;
}

on('patched', (/** @type {HTMLElement[]} */ added) => {
  for (const part of added) {
    if (part instanceof HTMLDialogElement) {
      opener = opener || document.activeElement;
      part.showModal();
      part.addEventListener('cancel', (event) => {
        event.preventDefault();
        closeDialog();
      });
      part.onclose = () => part.isConnected && !part.open && closeDialog();
      if (part.matches('.menu')) place(part);
    } else if (part.parentNode === byId('start')) {
      all('[autofocus]', part).forEach((field) => field.focus());
    }
  }
  if (opener && !hasDialog()) {
    if (opener instanceof HTMLElement && document.activeElement === document.body) opener.focus({preventScroll: true});
    opener = null;
  }
});

on('toast', toast);
