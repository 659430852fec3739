// The screens in body.html, which cover the page while the client does not run.
import {all, byId, toast, within} from '../static/dom.js';
import {t} from '../static/language.js';

export const gate = byId('gate');

/**
 * What the buttons do, by their attribute data-gate.
 * @type {Record<string, () => unknown>}
 */
export const actions = {reload: () => location.reload()};

addEventListener('click', (event) => {
  const button = within(event, '[data-gate]');
  const action = button && actions[button.dataset.gate || ''];
  if (action) Promise.resolve(action()).catch(() => toast(t('The browser refused that')));
});

/**
 * Shows a screen, or the page for ''.
 * @param {string} name
 * @param {string} [detail] for whoever helps the user
 */
export function show(name, detail = '') {
  const changed = gate.dataset.show !== name;
  const hadFocus = gate.contains(document.activeElement);
  gate.hidden = name === '';
  gate.dataset.show = name;
  all('section', gate).forEach((section) => section.classList.toggle('shown', section.dataset.for === name));
  byId('gate-detail').textContent = detail;
  if (!changed || name === 'loading' || name === '' && !hadFocus) return;
  // The focus makes a screen reader speak the new screen.
  const [first] = name ? all('.shown h1', gate) : [...all('#start [autofocus]'), ...all('#start h1, #side button')];
  if (first) first.focus();
}

/**
 * Shows a screen until the user continues.
 * @param {string} name
 * @returns {Promise<void>}
 */
export function ask(name) {
  show(name);
  return new Promise((resolve) => actions.continue = resolve);
}

const workerScripts = ['/sw.js', '/app/worker.js'];
const types = /** @type {any} */ (window).trustedTypes;
const policy = types && types.createPolicy('workers', {
  createScriptURL: (/** @type {string} */ url) => workerScripts.includes(url) ? url : null,
});

/**
 * Returns the address of a worker's script in the form that the page's policy demands.
 * @param {string} url
 * @returns {string}
 */
export const scriptURL = (url) => policy ? policy.createScriptURL(url) : url;
