// Keeps the keyboard's focus on the page. Browsers drop it when its element is removed or hidden, and a screen reader
// then starts again at the top.
import {all, hasDialog, isShown} from './dom.js';
import {on, tab} from './socket.js';

/**
 * What had the focus before an update, the ID of its region, and the state at that time.
 * @type {{part: Element, region: string, state: import('./socket.js').State} | null}
 */
let before = null;

/** The region that last had the focus. A dialog returns to it. */
let region = '';

on('patching', () => {
  const part = document.activeElement;
  const container = part && part.closest('#list, #rows, #page, #details, #chat, #sidebar, #banners, #start');
  if (container) region = container.id;
  if (!before && part && part !== document.body) before = {part, region, state: tab.state};
});

/**
 * Returns selectors for the places that can take over the focus, the best first.
 * @param {NonNullable<typeof before>} lost
 */
function successors({region, state}) {
  const {pane, peer, panel} = tab.state;
  const sameChat = pane === 'thread' && peer === state.peer;
  // On a phone, the keyboard would cover the messages.
  const composer = matchMedia('(pointer: coarse)').matches ? [] : ['#text'];
  return [
    '#start [autofocus]', '#start h1',
    ...(panel && (region === 'details' || !state.panel) ? ['#details h2'] : []),
    ...(sameChat && region === 'details' ? ['#head .title'] : []),
    ...(sameChat && region === 'rows' ? ['#rows .msg[tabindex="0"]'] : []),
    ...(region === 'list' && pane === state.pane ? ['#list .row[tabindex="0"]'] : []),
    '#foot .selection button', ...composer, '#head .title', '#details h2', '#page .bar h2',
    ...(state.pane === 'page' ? ['#side [data-name="index"]'] : []),
    `#list .row[data-peer="${state.peer}"]`, '#list .row[tabindex="0"]', '#side [data-name="new"]',
  ];
}

function rescue() {
  const lost = before;
  before = null;
  const now = document.activeElement;
  if (!lost || hasDialog() || now && now !== document.body && isShown(now)) return;
  const next = successors(lost).flatMap((selector) => all(selector)).find(isShown);
  if (next) next.focus({preventScroll: next.matches('.msg')});
}

// The other handlers of an update run first, and may place the focus themselves.
on('patched', () => queueMicrotask(rescue));
