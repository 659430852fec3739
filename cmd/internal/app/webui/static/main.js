// Starts the page, and mirrors the server's state in attributes for the style sheets.
import {on, request, start} from './socket.js';
import './attention.js';
import './calls.js';
import './choose.js';
import './composer.js';
import './focus.js';
import './history.js';
import './keys.js';
import './location.js';
import './phone.js';
import './phrase.js';
import './scan.js';
import './scroll.js';
import './share.js';
import './thumbnails.js';
import './viewer.js';
import './voice.js';

on('state', (/** @type {import('./socket.js').State} */ state) => {
  const {screen, pane, canWrite, panel, selecting, theme} = state;
  const shown = {screen, pane, canWrite, panel, selecting};
  for (const [name, value] of Object.entries(shown)) {
    if (document.body.dataset[name] !== String(value)) document.body.dataset[name] = String(value);
  }
  if (theme !== undefined) document.documentElement.dataset.theme = theme;
});

let usedAt = 0;

// The client locks itself after a time without use, and lets the tab that was used last notify.
for (const name of ['pointerdown', 'keydown', 'wheel']) {
  addEventListener(name, () => {
    if (Date.now() - usedAt < 5000) return;
    usedAt = Date.now();
    request('used');
  }, {passive: true, capture: true});
}
addEventListener('focus', () => request('used'));
start();
