// Keyboard shortcuts, and lists that are one stop for the Tab key with the arrow keys inside.
import {local, openMenu} from './controls.js';
import {all, byId, isComposing, isShown, within} from './dom.js';
import {endFinding, isFinding, startFinding} from './find.js';
import {mirrored} from './language.js';
import {on, request, tab} from './socket.js';

const search = /** @type {HTMLInputElement} */ (byId('search'));

const controls = 'a, button, input, .spoiler';

/** The items of each list. */
const lists = {list: '.row', rows: '.msg[tabindex]'};

/**
 * The item of each list that the Tab key reaches.
 * @type {Record<string, HTMLElement | undefined>}
 */
const stops = {};

/**
 * @param {string} list
 * @param {HTMLElement | undefined} item
 */
function setStop(list, item) {
  const before = stops[list];
  if (before && before !== item) [before, ...all(controls, before)].forEach((e) => e.tabIndex = -1);
  if (item) [item, ...all(controls, item)].forEach((e) => e.tabIndex = 0);
  stops[list] = item;
}

/**
 * Returns the item at which the Tab key enters a list. Entering scrolls there, which must not lose a search's match.
 * @param {string} list
 * @param {HTMLElement[]} items
 * @returns {HTMLElement | undefined}
 */
function entry(list, items) {
  if (list === 'rows') return items.find((item) => item.matches('.found')) || items[items.length - 1];
  return items.find((item) => item.ariaCurrent) || items[0];
}

on('patched', () => {
  for (const [list, selector] of Object.entries(lists)) {
    const items = all(selector, byId(list));
    const focused = items.find((item) => item.contains(document.activeElement));
    setStop(list, focused || entry(list, items));
  }
});

/**
 * @param {HTMLElement[]} items
 * @param {Element | null} from
 * @param {string} key
 * @returns {HTMLElement | undefined} the item that the key leads to
 */
function neighbour(items, from, key) {
  const at = items.findIndex((item) => item.contains(from));
  return items[/** @type {number} */ ({ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: items.length - 1}[key])];
}

function startSearch() {
  request('search', {text: search.value});
  document.body.toggleAttribute('data-searching', true);
  search.focus();
  search.select();
}

/** Reports whether a search has the screen, and no chat or page is shown. */
export function showsSearch() {
  const searching = Boolean(search.value) || document.body.hasAttribute('data-searching');
  return searching && (tab.state.pane === 'list' || !isShown(byId('main')));
}

export function endSearch() {
  search.value = '';
  request('search', {text: ''});
  document.body.toggleAttribute('data-searching', false);
}

search.addEventListener('input', () => request('search', {text: search.value}));
byId('list').addEventListener('click', () => document.body.toggleAttribute('data-searching', false));
// A row that the keyboard has focused would otherwise keep the focus from the composer after a click.
byId('list').addEventListener('pointerdown', () => all('#list :focus').forEach((row) => row.blur()));
on('state', (state) => state.screen === 'main' || (search.value = ''));

/**
 * @param {KeyboardEvent} event
 * @param {HTMLElement} dialog
 * @returns {boolean} whether the key was used
 */
function inDialog(event, dialog) {
  const [key, target] = [mirrored(event.key), event.target];
  if (target instanceof HTMLVideoElement) return false;
  const arrow = all('[data-arrow]', dialog).find((button) => button.dataset.arrow === key);
  const along = {ArrowLeft: 'ArrowUp', ArrowRight: 'ArrowDown'}[key];
  const next = dialog.matches('.menu') && !(target instanceof HTMLInputElement && key !== 'ArrowDown') &&
    neighbour(all('button, a', dialog).filter(isShown), document.activeElement, along || key);
  if (arrow) arrow.click();
  else if (next) next.focus();
  return Boolean(arrow || next);
}

/** Closes the innermost thing that is open. */
function escape() {
  const {reply, edit, panel, pane, selecting} = tab.state;
  if (selecting) request('select');
  else if (byId('composer').matches('.recording:not(.stopped)')) local['stop-recording'](search);
  else if (isFinding()) endFinding();
  else if (reply || edit) request('reply');
  else if (search.value) endSearch();
  else if (panel) request('panel');
  else request(pane === 'page' ? 'page' : 'open');
}

/**
 * @param {KeyboardEvent} event
 * @returns {boolean} whether the key was used
 */
function onPage(event) {
  const {key, code, altKey, ctrlKey, metaKey} = event;
  const typing = within(event, 'input, textarea, select');
  const list = within(event, '#list, #rows');
  const chats = all('#list [data-do="open"]');
  if ((ctrlKey || metaKey) && !altKey && code === 'KeyK') { // Windows reports AltGr as Ctrl and Alt
    startSearch();
  } else if ((ctrlKey || metaKey) && !altKey && code === 'KeyF' && isShown(byId('thread'))) {
    startFinding(); // the browser's own search would see only the messages that are loaded
  } else if (altKey && !ctrlKey && (typing ? key.toLowerCase() === 'n' : code === 'KeyN')) {
    // On a Mac, Option and N types ń or begins ñ, and key says so.
    request('dialog', {name: 'new'});
  } else if (altKey && (key === 'ArrowDown' || key === 'ArrowUp')) {
    const next = neighbour(chats, document.querySelector('#list [aria-current]'), key);
    if (next) next.click();
  } else if (key === 'Escape') {
    escape();
  } else if (typing === search && (key === 'ArrowDown' || key === 'Enter') && chats.length) {
    chats[0][key === 'Enter' ? 'click' : 'focus']();
  } else if ((key === '?' || key === '؟') && !typing && tab.state.helpKey) {
    request('dialog', {name: 'keys'});
  } else if (key === 'Enter' && event.target instanceof HTMLElement && event.target.matches('.msg[data-menu]')) {
    openMenu(event.target, all('.bubble', event.target)[0].getBoundingClientRect());
  } else if (key === 'Enter' && list && list.id === 'list' && within(event, '[data-do="open"]')) {
    request('open', {.../** @type {HTMLElement} */ (event.target).dataset}).then(() => byId('text').focus());
  } else {
    const items = list && !typing ? all(list.id === 'list' ? lists.list : lists.rows, list) : [];
    const next = neighbour(items, document.activeElement, key);
    if (!next || !list) return false;
    setStop(list.id, next);
    next.focus();
  }
  return true;
}

addEventListener('keydown', (event) => {
  if (isComposing(event) || tab.state.screen !== 'main') return;
  const [dialog] = all('dialog[open]');
  if (dialog ? inDialog(event, dialog) : onPage(event)) event.preventDefault();
});
