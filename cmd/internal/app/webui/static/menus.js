// The menus of chats and messages. They open without the client, from its templates; see templates/menus.html.
import {all, byId} from './dom.js';
import {on, patchLocally} from './socket.js';

/**
 * The chat or message whose menu is open, and the menu's HTML.
 * @type {{owner: HTMLElement, html: string} | null}
 */
let open = null;

/** @param {string | undefined} text */
const wordsOf = (text) => text ? text.split(' ') : [];

/**
 * Returns the HTML of an element's menu, or ''.
 * @param {HTMLElement} owner
 */
function htmlOf(owner) {
  const template = /** @type {HTMLTemplateElement | null} */ (byId(`menu-${owner.dataset.menu}`));
  if (!template) return '';
  const menu = /** @type {HTMLElement} */ (template.content.children[0].cloneNode(true));
  const can = (/** @type {string} */ word) => wordsOf(owner.dataset.can).includes(word);
  const text = Uint8Array.from(atob(owner.dataset.text || ''), (c) => c.charCodeAt(0));
  /** @type {DOMStringMap} */
  const values = {...owner.dataset, copy: new TextDecoder().decode(text)};
  const reacted = all('.reactions [aria-pressed="true"]', owner).map((button) => button.dataset.emoji);
  for (const entry of all('[data-if], [data-unless], [data-fill]', menu)) {
    const {if: needed, unless, fill, emoji} = entry.dataset;
    // Hidden entries keep their places, so that a change of the owner turns no entry into another.
    if (!wordsOf(needed).every(can) || wordsOf(unless).some(can)) entry.replaceWith(document.createComment(''));
    for (const name of ['data-if', 'data-unless', 'data-fill']) entry.removeAttribute(name);
    for (const name of wordsOf(fill)) {
      entry.setAttribute(name === 'href' ? name : `data-${name}`, values[name] || '');
    }
    if (!emoji || !reacted.includes(emoji)) continue;
    entry.dataset.do = 'unreact';
    entry.setAttribute('aria-pressed', 'true');
  }
  return menu.outerHTML;
}

/** @param {HTMLElement} owner */
export function showMenu(owner) {
  const html = htmlOf(owner);
  if (!html) return;
  open = {owner, html};
  patchLocally([{id: 'menu', keys: ['menu'], html: {menu: html}}]);
}

/** @returns {boolean} whether a menu was open */
export function closeMenu() {
  if (!open) return false;
  open = null;
  patchLocally([{id: 'menu', keys: [], html: {}}]);
  return true;
}

/** Follows the owner, and gives way to a dialog. */
function update() {
  if (!open) return;
  if (!open.owner.isConnected || byId('dialog').firstChild) closeMenu();
  else if (htmlOf(open.owner) !== open.html) showMenu(open.owner);
}

on('patched', () => queueMicrotask(update));
on('state', ({screen}) => screen === 'main' || closeMenu());
