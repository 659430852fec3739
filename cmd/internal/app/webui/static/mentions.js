// Mentions in the composer: the members to offer, and those that the user has chosen.
import {fold} from './controls.js';
import {on, request, tab} from './socket.js';

/**
 * A member has the label under which the user knows them, and the name that they gave themselves.
 * @typedef {{id: string, label: string, name: string}} Member
 */

/** @type {{peer: string, members: Member[]}} */
let known = {peer: '', members: []};

/**
 * The members that were chosen for the draft of each conversation, the oldest first.
 * @type {Map<string, Member[]>}
 */
const chosen = new Map();

on('members', (value) => known = value);
on('state', ({screen}) => {
  if (screen !== 'start') return;
  known = {peer: '', members: []}; // the profile is locked
  chosen.clear();
});

/**
 * Returns 0 if a name begins with typed, 1 if one of its words does, 2 if it contains it, and otherwise 3.
 * @param {string} name
 * @param {string} typed folded
 */
function rank(name, typed) {
  const folded = fold(name.replace(/[\u2066-\u2069]/g, ''));
  if (folded.startsWith(typed)) return 0;
  if (folded.includes(` ${typed}`)) return 1;
  return folded.includes(typed) ? 2 : 3;
}

/**
 * Returns the members that match what follows an @, the best first.
 * @param {string} typed
 */
export function matchingMembers(typed) {
  const {peer = '', type} = tab.state;
  if (type !== 'group') return [];
  // After a chosen name, the user is writing the rest of the sentence.
  if ((chosen.get(peer) || []).some(({name}) => typed.startsWith(`${name} `))) return [];
  const folded = fold(typed);
  const worst = typed.includes(' ') ? 0 : 2;
  return (known.peer === peer ? known.members : [])
      .map((member) => ({member, rank: Math.min(rank(member.label, folded), rank(member.name, folded))}))
      .filter(({rank}) => rank <= worst).sort((a, b) => a.rank - b.rank).map(({member}) => member);
}

/** Asks for the members of the open group. The command "members" brings them. */
export function loadMembers() {
  if (tab.state.type === 'group') request('members');
}

/** @param {string} id */
export function choose(id) {
  const member = known.members.find((m) => m.id === id);
  if (member && id) chosen.set(known.peer, [...(chosen.get(known.peer) || []), member]);
}

/**
 * Forgets the chosen members whose mentions were deleted, and returns the IDs of the others.
 * @param {string} peer
 * @param {string} text
 */
export function chosenIn(peer, text) {
  const all = chosen.get(peer) || [];
  const kept = all.filter(({name}, i) => {
    const later = all.slice(i + 1).filter((other) => other.name === name).length;
    return text.split(`@${name}`).length - 1 > later;
  });
  chosen.set(peer, kept);
  return kept.map(({id}) => id);
}
