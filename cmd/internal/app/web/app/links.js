// The link that opened the app, as https://HOST/#LINK. It waits in storage while the app is downloaded and installed.
import {toast} from '../static/dom.js';
import {actions, gate} from './gate.js';

const key = 'starling-link';
const maxAgeMs = 24 * 60 * 60 * 1000;

/** Moves a link from the address, which the browser keeps in its history, into storage. */
export function takeLink() {
  const {hash, href: link} = location;
  if (/^#starling/i.test(hash)) localStorage.setItem(key, JSON.stringify({link, at: Date.now()}));
  history.replaceState(history.state, '', '/');
}

/** Returns the link that waits, or ''. */
export function pendingLink() {
  const {link = '', at = 0} = JSON.parse(localStorage.getItem(key) || '{}');
  if (Date.now() - at < maxAgeMs) return link;
  forgetLink();
  return '';
}

export const forgetLink = () => localStorage.removeItem(key);

/** @param {string} link */
export const leadsToCluster = (link) => /#starling(:|%3A)(invite|cluster|device)/i.test(link);

/** @param {string} link */
export const isInvitation = (link) => /#starling(:|%3A)invite/i.test(link);

/**
 * Offers a link for copying on the gate's screens.
 * @param {string} link
 */
export function offerToCopy(link) {
  gate.toggleAttribute('data-link', link !== '');
  actions.copy = () => navigator.clipboard.writeText(link || location.href).then(() => toast('Copied'));
}

/** Returns the link of the cluster whose node serves the app, or '' if there is none. */
export async function homeLink() {
  const response = await fetch('/starling/v1/link', {credentials: 'omit'}).catch(() => null);
  const text = response && response.ok ? await response.text() : '';
  return text.startsWith('starling:cluster/') ? text : '';
}
