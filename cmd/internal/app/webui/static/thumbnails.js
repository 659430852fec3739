// Smaller copies of the large pictures in a conversation. A browser would keep each one decoded at its full size.
// The copies are in memory only.
import {all, byId} from './dom.js';
import {encode, withDecoded} from './pictures.js';
import {on} from './socket.js';

const pixels = 800 * 600;
const maxCopies = 200;

/**
 * The address of each copy, by that of its picture, oldest first.
 * @type {Map<string, string>}
 */
const copies = new Map();

/** @param {string} picture */
function forget(picture) {
  URL.revokeObjectURL(copies.get(picture) || '');
  copies.delete(picture);
}

/** @param {HTMLElement} img */
async function draw(img) {
  const {full = ''} = img.dataset;
  if (!img.isConnected || !full) return;
  if (!copies.has(full)) {
    const file = await (await fetch(full)).blob();
    const copy = await withDecoded(file, (picture) => encode(picture, picture, pixels, file.type));
    copies.set(full, URL.createObjectURL(copy));
    if (copies.size > maxCopies) forget([...copies.keys()][0]);
  }
  img.setAttribute('srcset', copies.get(full) || '');
}

let drawing = Promise.resolve();

const nearby = new IntersectionObserver((entries) => entries.filter((e) => e.isIntersecting).forEach(({target}) => {
  nearby.unobserve(target);
  drawing = drawing.then(() => draw(/** @type {HTMLElement} */ (target))).catch(() => {}); // the preview stays
}), {root: byId('scroller'), rootMargin: '300px'});

/** @type {WeakSet<Element>} */
const observed = new WeakSet();

on('patched', () => {
  for (const img of all('img[data-full]', byId('rows')).filter((img) => !observed.has(img))) {
    const copy = copies.get(img.dataset.full || '');
    if (copy) img.setAttribute('srcset', copy);
    else nearby.observe(img);
    observed.add(img);
  }
});

on('state', ({screen}) => screen === 'main' || [...copies.keys()].forEach(forget));
