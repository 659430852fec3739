// Finding elements, and patching the server's HTML into them.
import {locales, onLanguage, t} from './language.js';

/**
 * The children of a container: their keys in order, and the HTML of those that changed.
 * @typedef {{id: string, keys: string[], html: Record<string, string>}} Patch
 */

/**
 * Returns an element of index.html.
 * @param {string} id
 * @returns {HTMLElement}
 */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * @param {string} selector
 * @param {ParentNode} [root]
 * @returns {HTMLElement[]}
 */
export function all(selector, root = document) {
  return /** @type {HTMLElement[]} */ (Array.from(root.querySelectorAll(selector)));
}

/**
 * Returns the closest element that matches selector, from an event's target upwards.
 * @param {Event} event
 * @param {string} selector
 * @returns {HTMLElement | null}
 */
export function within(event, selector) {
  return event.target instanceof Element ? event.target.closest(selector) : null;
}

/**
 * Creates an element. Strings among the children become text.
 * @param {string} tag
 * @param {Record<string, string>} attributes
 * @param {(Node | string)[]} children
 * @returns {HTMLElement}
 */
export function element(tag, attributes, ...children) {
  const made = document.createElement(tag);
  Object.entries(attributes).forEach(([name, value]) => made.setAttribute(name, value));
  made.append(...children);
  return made;
}

/**
 * Reports whether a key belongs to an input method. Safari ends the composition before the key that confirms it, and
 * marks that only by its code.
 * @param {KeyboardEvent} event
 */
export const isComposing = (event) => event.isComposing || event.keyCode === 229;

/** Reports whether a dialog of the server, or a menu, is open. */
export const hasDialog = () => Boolean(byId('dialog').firstChild || byId('menu').firstChild);

/**
 * Reports whether an element is rendered.
 * @param {Element} part
 */
export const isShown = (part) => part.getClientRects().length > 0 && getComputedStyle(part).visibility === 'visible';

/**
 * Has a screen reader speak a text. It does not stay on the page, because a message may disappear.
 * @param {string} text
 */
export function announce(text) {
  const region = all('dialog[open] .live').pop() || byId('live');
  const line = region.appendChild(element('p', {translate: 'no'}, text));
  setTimeout(() => line.remove(), 1000);
}

let toastTimer = 0;

/**
 * Shows a short message above everything, including dialogs.
 * @param {string} text
 */
export function toast(text) {
  const box = byId('toast');
  box.textContent = text;
  box.togglePopover(false);
  box.togglePopover(true);
  announce(text);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(removeToast, 2500 + 50 * text.length);
}

export function removeToast() {
  byId('toast').togglePopover(false);
  byId('toast').textContent = '';
}

/**
 * Asks whether to send files that keep their metadata.
 * @param {string} reason
 */
export const askToSend = (reason) =>
  confirm(t('This may reveal your location'), reason, t('Don’t send'), t('Send anyway'));

/**
 * Shows a dialog, and returns whether the user has agreed.
 * @param {string} title
 * @param {string} text its paragraphs, one in each line
 * @param {string} refusal the label of the button that refuses; '' for none
 * @param {string} consent
 * @returns {Promise<boolean>}
 */
export function confirm(title, text, refusal, consent) {
  const no = element('button', {autofocus: ''}, refusal);
  const yes = element('button', {class: 'primary'}, consent);
  no.hidden = refusal === '';
  const dialog = /** @type {HTMLDialogElement} */ (element('dialog', {'aria-labelledby': 'ask-title'},
      element('div', {}, element('header', {}, element('h2', {id: 'ask-title'}, title)),
          ...text.split('\n').map((line) => element('p', {}, line)), element('footer', {}, no, yes))));
  no.onclick = () => dialog.close();
  yes.onclick = () => dialog.close('yes');
  document.body.appendChild(dialog).showModal();
  return new Promise((resolve) => dialog.onclose = () => {
    if (dialog.open) return; // calls.js has opened it again
    dialog.remove();
    resolve(dialog.returnValue === 'yes');
  });
}

// The page's policy lets only this function turn strings into elements.
const policy = window.trustedTypes ? window.trustedTypes.createPolicy('view', {createHTML: (html) => html}) : null;

/**
 * The forms of times.go.
 * @type {Record<string, Intl.DateTimeFormatOptions>}
 */
const timeForms = {
  clock: {timeStyle: 'short'},
  weekday: {weekday: 'short'},
  day: {weekday: 'short', day: 'numeric', month: 'long'},
  date: {dateStyle: 'long'},
  month: {month: 'long', year: 'numeric'},
  shortDay: {day: 'numeric', month: 'short'},
  shortDate: {dateStyle: 'medium'},
};

/** @type {Record<string, Intl.DateTimeFormat>} */
let timeFormats = {};

/** @param {ParentNode} root */
function formatTimes(root) {
  for (const time of all('[data-form]', root)) {
    const {form = ''} = time.dataset;
    const at = new Date(Number(time.dataset.time));
    if (!timeFormats[form]) timeFormats[form] = new Intl.DateTimeFormat(locales(), timeForms[form]);
    if (!isNaN(at.getTime())) time.textContent = timeFormats[form].format(at);
  }
}

/** Writes the page's times again, after a change of the language or the zone. */
export function reformatTimes() {
  timeFormats = {};
  formatTimes(document);
}

onLanguage(reformatTimes);

/** What a browser that translates the page must not send to its maker. */
const privateText = 'bdi, code, textarea, .text, .code, .digits, .sheet';

/**
 * @param {string} html
 * @returns {Element}
 */
function parse(html) {
  const template = document.createElement('template');
  template.innerHTML = policy ? policy.createHTML(html) : html;
  formatTimes(template.content);
  all(privateText, template.content).forEach((part) => part.translate = false);
  return /** @type {Element} */ (template.content.firstElementChild);
}

// Attributes that scripts set on the server's elements.
const scripted = ['style', 'tabindex', 'open', 'aria-busy', 'hidden', 'data-revealed', 'srcset'];

/**
 * Makes old equal to fresh, and keeps it where possible, with its focus, selection and typed text.
 * @param {ChildNode} old
 * @param {ChildNode} fresh
 * @returns {ChildNode} the node that is in the document afterwards
 */
function morph(old, fresh) {
  if (!(old instanceof Element && fresh instanceof Element) && old.nodeType === fresh.nodeType) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return old;
  }
  if (!(old instanceof Element && fresh instanceof Element) || old.tagName !== fresh.tagName ||
      ['data-key', 'data-keep'].some((name) => old.getAttribute(name) !== fresh.getAttribute(name))) {
    old.replaceWith(fresh);
    return fresh;
  }
  if (old.hasAttribute('data-keep')) return old;
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (scripted.includes(name) || value === old.getAttribute(name)) continue;
    if (value === null) old.removeAttribute(name);
    else old.setAttribute(name, value);
    if (name === 'checked' && old instanceof HTMLInputElement) old.checked = value !== null;
  }
  const children = Array.from(fresh.childNodes);
  Array.from(old.childNodes).forEach((child, i) => i < children.length ? morph(child, children[i]) : child.remove());
  old.append(...children.slice(old.childNodes.length));
  return old;
}

/** @type {Map<string, Map<string, ChildNode>>} */
const containers = new Map();

/**
 * Applies a patch.
 * @param {Patch} change
 * @returns {HTMLElement[]} the children that are new
 */
export function patch({id, keys, html}) {
  const container = byId(id);
  const before = containers.get(id) || new Map();
  /** @type {Map<string, ChildNode>} */
  const now = new Map();
  const added = [];
  for (const key of keys) {
    let child = before.get(key);
    if (!child) added.push(child = parse(html[key]));
    else if (key in html) child = morph(child, parse(html[key]));
    now.set(key, child);
  }
  before.forEach((child, key) => now.has(key) || child.remove());
  let next = container.firstChild;
  for (const child of now.values()) {
    if (child === next) next = next.nextSibling;
    else container.insertBefore(child, next);
  }
  containers.set(id, now);
  return /** @type {HTMLElement[]} */ (added);
}

/** Removes everything that the server has sent. */
export function clear() {
  for (const id of containers.keys()) patch({id, keys: [], html: {}});
}
