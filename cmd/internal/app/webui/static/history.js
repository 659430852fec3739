// The browser's Back button and reloading. Each entry of its history holds the server's token for a place, and
// whether something that Back closes was open there: a dialog, the screen of a call, a selection or a search.
import {leaveCallScreen} from './calls.js';
import {hasDialog} from './dom.js';
import {endFinding, isFinding} from './find.js';
import {endSearch, showsSearch} from './keys.js';
import {closeMenu} from './menus.js';
import {on, request, tab} from './socket.js';

/** @typedef {{place: string, dialog: boolean}} Spot */

/** @returns {(Spot & {before?: Spot}) | null} */
const entry = () => history.state && history.state.place ? history.state : null;

/**
 * @param {Spot | undefined} a
 * @param {Spot} b
 */
const same = (a, b) => Boolean(a && a.place === b.place && a.dialog === b.dialog);

/** Whether this script has gone back, and the browser has not arrived yet. */
let leaving = false;
/** The number of entries that the server has yet to show. */
let returning = 0;

const isCovered = () => hasDialog() || document.body.dataset.call === 'full';

function record() {
  const {screen, place, home, selecting} = tab.state;
  if (screen !== 'main' || !place || leaving || returning) return;
  const now = {place, dialog: isCovered() || Boolean(selecting) || showsSearch() || isFinding()};
  const last = entry();
  if (!last) {
    // Back leads to the list of chats first, also if a tap has skipped that while the app started.
    history.replaceState({place: home, dialog: false}, '');
    record();
  } else if (same(last, now)) {
    return;
  } else if (same(last.before, now)) { // closing something must not make Back open it again
    leaving = true;
    history.back();
  } else if (last.dialog) {
    history.replaceState({...now, before: last.before}, '');
  } else {
    history.pushState({...now, before: {place: last.place, dialog: false}}, '');
  }
}

function closeTopmost() {
  if (isCovered()) {
    closeMenu();
    leaveCallScreen();
  } else if (showsSearch()) {
    endSearch();
  } else if (tab.state.selecting) {
    request('select');
  } else if (isFinding()) {
    endFinding();
  }
}

/** @param {boolean} closing whether the user has gone back or forward */
async function show(closing) {
  const last = entry();
  if (!last) return;
  returning++;
  if (closing) closeTopmost();
  await request('return', {place: last.place});
  returning--;
  if (!returning && tab.state.place !== last.place) history.replaceState(null, ''); // it is from an earlier run
  record();
}

addEventListener('popstate', () => {
  if (!leaving) return show(true);
  leaving = false;
  record();
});
on('hello', () => show(false));
on('patched', record);
