// The keyboard during a call. Each shortcut presses the button that names it in aria-keyshortcuts.
import {all, byId, isComposing, within} from './dom.js';

const onApple = /Mac|iPhone|iPad/.test(navigator.userAgent);

addEventListener('keydown', (event) => {
  const {altKey, ctrlKey, metaKey, shiftKey, repeat, key, code} = event;
  if (!altKey || ctrlKey || metaKey || shiftKey || repeat || isComposing(event)) return;
  // Layouts without Latin letters use the key's position. On a Mac, Option types a character into a field.
  const byPosition = !/^[a-z]$/i.test(key) && !(onApple && within(event, 'input, textarea'));
  const letter = byPosition ? code.replace('Key', '') : key.toUpperCase();
  const button = all('#call [aria-keyshortcuts]').find((b) => b.getAttribute('aria-keyshortcuts') === `Alt+${letter}`);
  if (!button) return;
  event.preventDefault();
  button.click();
}, {capture: true});

/** @type {Element | null} */
let before = null;

/** Moves the focus to the call, and notes where it was. */
export function focusCall() {
  const focused = document.activeElement;
  if (focused !== document.body && !byId('call').contains(focused)) before = focused;
  all('#call .mic').forEach((button) => button.focus({preventScroll: true}));
}

/** Returns the focus after a call, unless the user has moved it. */
export function restoreFocus() {
  const lost = document.activeElement === document.body;
  const target = before instanceof HTMLElement && before.isConnected ? before : byId('text');
  // On a touch screen, a field would open the keyboard.
  if (lost && !matchMedia('(pointer: coarse)').matches) target.focus({preventScroll: true});
  before = null;
}
