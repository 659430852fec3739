// Names the club on the screens that precede the client, from the caption of the invitation.
import {byId} from '../static/dom.js';
import {isolate, t} from '../static/language.js';
import {leadsToCluster} from './links.js';

/**
 * Returns the lines of an invitation's caption, or none. docs/internals/formats/directory.md has the format. The client
 * validates the link later.
 * @param {string} link
 */
function captionOf(link) {
  try {
    const text = decodeURIComponent(link).split('#starling:invite/')[1].split(/[^\w-]/)[0]
        .replace(/-/g, '+').replace(/_/g, '/');
    const bytes = Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
    if (bytes[0] !== 2 && bytes[0] !== 3) return [];
    let at = 1 + 32 + 32 + 32; // the version, the seed, and the cluster's ID and key
    for (let nodes = bytes[at++]; nodes > 0; nodes--) {
      at += 32;
      for (let addresses = bytes[at++]; addresses > 0; addresses--) at += 1 + bytes[at];
    }
    at += 33 + 32; // the inviter and the token
    const length = new DataView(bytes.buffer).getUint16(at);
    return new TextDecoder().decode(bytes.subarray(at + 2, at + 2 + length)).split('\n');
  } catch (error) {
    return []; // it is another kind of link, or cut off
  }
}

const maxName = 64;

/** @param {string} name is anybody's choice */
const clean = (name) => Array.from(name.replace(/\p{Cc}/gu, '')).slice(0, maxName).join('');

/** @param {string} link */
export function showCaption(link) {
  const [name, ...groups] = captionOf(link).slice(0, 9).map((line) => clean(line.replace(/^\((.*)\)$/, '$1')));
  let text = '';
  if (name && groups.length) {
    const list = groups.map(isolate).join(t(', #between the names in a list'));
    text = t('<b>{name}</b> invites you to <b>{groups}</b>.', {name, groups: list});
  } else if (leadsToCluster(link) && !/#starling(:|%3A)device/i.test(link)) {
    text = t('You are joining <b>{server}</b>.', {server: location.hostname});
    if (name) text = `${t('<b>{name}</b> invites you.', {name})} ${text}`;
  }
  byId('gate-caption').textContent = text;
}
