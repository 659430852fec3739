// The page's language, and the messages of scripts and of static HTML; see package locale.
import {messages} from './messages.js';

const storedKey = 'starling-language';
const places = new Map(messages.ids.map((id, i) => [id, i]));

/** @param {string} tag */
const primary = (tag) => tag.toLowerCase().split('-')[0];

/**
 * Returns the catalog for a tag, as locale.Find does.
 * @param {string} tag
 */
function find(tag) {
  const tags = Object.keys(messages.texts);
  return tags.find((known) => known.toLowerCase() === tag.toLowerCase()) ||
    tags.find((known) => primary(known) === primary(tag));
}

/** Returns the setting as the client last sent it. It also applies before the profile is open. */
function recall() {
  try {
    return localStorage.getItem(storedKey) || '';
  } catch (error) {
    return ''; // the browser blocks storage
  }
}

/** The tags of the browser's best catalog, of the user's setting ('' or 'auto' for none), and of the one in use. */
export const language = {browser: navigator.languages.map(find).find(Boolean) || 'en', chosen: recall(), tag: 'en'};

/** Returns the locales for dates and lists. The browser's own know the region. */
export function locales() {
  if (language.tag === 'en' && language.browser === 'en') return [];
  return [...navigator.languages.filter((tag) => primary(tag) === primary(language.tag)), language.tag];
}

/**
 * Returns a message with its placeholders and tags.
 * @param {string} id
 * @param {number} [count]
 */
function patternOf(id, count = 0) {
  const place = /** @type {number} */ (places.get(id));
  const tag = messages.texts[language.tag][place] ? language.tag : 'en';
  const message = messages.texts[tag][place] || id.split('#')[0];
  return typeof message === 'string' ? message : message[new Intl.PluralRules(tag).select(count)] || message.other;
}

/**
 * Returns the arrow key that has the same meaning in a layout from left to right.
 * @param {string} key
 */
export const mirrored = (key) =>
  document.dir === 'rtl' && {ArrowLeft: 'ArrowRight', ArrowRight: 'ArrowLeft'}[key] || key;

const directionControls = /[\u202a-\u202e\u2066-\u2069]/g;
const rightToLeft = /[\u0590-\u08ff\u200f\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;

/**
 * Returns a text in a form that cannot reorder a sentence.
 * @param {string} text
 */
export function isolate(text) {
  const bare = text.replace(directionControls, '');
  return document.dir === 'rtl' || rightToLeft.test(bare) ? `\u2068${bare}\u2069` : bare;
}

/**
 * Returns a message as text. The ID must be a literal, by which the build finds it.
 * @param {string} id
 * @param {Record<string, string | number>} [values] of the placeholders; count selects the plural form
 */
export function t(id, values = {}) {
  return patternOf(id, Number(values.count)).replace(/<\/?b>/g, '').replace(/\{([a-z]+)\}/g, (_, name) => {
    const value = values[name];
    return typeof value === 'string' ? isolate(value) : String(value);
  });
}

/**
 * Each puts one message of the static HTML into the current language.
 * @type {(() => void)[]}
 */
const updates = [];

/** @param {string} text */
const idOf = (text) => text.trim().replace(/\s+/g, ' ');

/**
 * Returns the nodes of a message that has bold parts.
 * @param {string} id
 */
const nodesOf = (id) => patternOf(id).split(/<\/?b>/).map((text, i) =>
  i % 2 ? Object.assign(document.createElement('b'), {textContent: text}) : text);

/**
 * Finds the messages of static HTML, by the same rules as package locale.
 * @param {Node} node
 */
function collect(node) {
  const english = node.nodeValue || '';
  if (node instanceof Text && places.has(idOf(english))) {
    updates.push(() => node.nodeValue = english.replace(/\S(.*\S)?/s, () => t(idOf(english))));
  }
  if (!(node instanceof HTMLElement)) return;
  for (const name of ['aria-label', 'title', 'placeholder', 'data-hint']) {
    const id = node.getAttribute(name);
    if (id) updates.push(() => node.setAttribute(name, t(id)));
  }
  if ('t' in node.dataset) {
    const id = idOf(node.innerHTML);
    updates.push(() => node.replaceChildren(...nodesOf(id)));
  } else if (!node.hasAttribute('translate')) {
    node.childNodes.forEach(collect);
  }
}

/** @type {(() => void)[]} */
const listeners = [];

/** @param {() => void} listener is called when the language has changed */
export function onLanguage(listener) {
  listeners.push(listener);
}

function apply() {
  const tag = find(language.chosen) || language.browser;
  if (tag === language.tag) return;
  language.tag = tag;
  document.documentElement.lang = tag;
  document.dir = patternOf('ltr#the direction of your script: ltr or rtl');
  [...updates, ...listeners].forEach((update) => update());
}

/** @param {string} setting */
export function chooseLanguage(setting) {
  if (setting === language.chosen) return;
  language.chosen = setting;
  if (find(setting)) localStorage.setItem(storedKey, setting);
  else localStorage.removeItem(storedKey);
  apply();
}

collect(document.body);
apply();
