// The search within the open chat.
import {local} from './controls.js';
import {all, byId, isComposing} from './dom.js';
import {closeMenu} from './menus.js';
import {on, request} from './socket.js';

const field = /** @type {HTMLInputElement} */ (byId('find-text'));
const [older, newer] = /** @type {HTMLButtonElement[]} */ (all('#find [data-local="find-step"]'));

/** The conversation that is being searched. */
let peer = '';
let timer = 0;

export const isFinding = () => document.body.hasAttribute('data-finding');

export function startFinding() {
  closeMenu();
  document.body.toggleAttribute('data-finding', true);
  field.focus(); // Safari shows the keyboard only during a gesture
  field.select();
  search();
}

export function endFinding() {
  clearTimeout(timer);
  timer = 0;
  field.value = '';
  request('find.end');
  document.body.toggleAttribute('data-finding', false);
  all('#head .title').forEach((title) => title.focus());
}

function search() {
  clearTimeout(timer);
  timer = 0;
  request('find', {text: field.value});
}

/** @param {boolean} toNewer */
function step(toNewer) {
  if (timer) search();
  else request('find.step', {newer: toNewer ? '1' : undefined});
}

local.find = startFinding;
local['find-end'] = endFinding;
local['find-step'] = (button) => step(button === newer);

// Each search moves the thread, so it waits for a pause in the typing.
field.addEventListener('input', () => {
  clearTimeout(timer);
  timer = setTimeout(search, 250);
});

field.addEventListener('keydown', (event) => {
  if (isComposing(event) || event.altKey || !['Enter', 'ArrowUp', 'ArrowDown'].includes(event.key)) return;
  event.preventDefault();
  step(event.key === 'ArrowDown' || event.shiftKey);
});

on('state', (/** @type {import('./socket.js').State} */ state) => {
  if ((state.peer || '') !== peer) {
    peer = state.peer || '';
    field.value = '';
    document.body.toggleAttribute('data-finding', false);
  }
  const found = state.found || {count: '', older: false, newer: false};
  if (byId('find-count').textContent !== found.count) byId('find-count').textContent = found.count;
  // A disabled button would lose the focus.
  older.setAttribute('aria-disabled', String(!found.older));
  newer.setAttribute('aria-disabled', String(!found.newer));
});
