// Prints the recovery phrase, or saves it as a text file. The page has both as a hidden sheet.
import {local} from './controls.js';
import {all} from './dom.js';
import {on} from './socket.js';

const keepDownloadMs = 60 * 1000;

/** @param {HTMLElement} button */
function sheetOf(button) {
  return all('.sheet', button.closest('.card, form') || document)[0];
}

function removeCopy() {
  all('body > .sheet').forEach((copy) => copy.remove());
  document.body.toggleAttribute('data-printing', false);
}

local['phrase-print'] = (button) => {
  removeCopy();
  document.body.append(sheetOf(button).cloneNode(true));
  document.body.toggleAttribute('data-printing', true);
  print();
};

// Phones lay the page out after print returns, so the copy stays for as long as the words are shown.
on('patched', () => {
  if (document.body.hasAttribute('data-printing') && all('.sheet').length === 1) removeCopy();
});

local['phrase-save'] = (button) => {
  const paragraphs = Array.from(sheetOf(button).children, (part) => part.matches('ol') ?
    all('li', part).map((word) => word.textContent).join(' ') : part.textContent);
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([paragraphs.join('\n\n'), '\n'], {type: 'text/plain;charset=utf-8'}));
  link.download = 'Starling recovery phrase.txt';
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), keepDownloadMs);
};
