// Prints the recovery phrase, or saves it as a text file. The page has a hidden sheet for both.
import {local} from './controls.js';
import {all} from './dom.js';
import {t} from './language.js';
import {on} from './socket.js';

const keepDownloadMs = 60 * 1000;

/**
 * Returns a copy of the sheet beside a button, with the words filled in.
 * @param {HTMLElement} button
 */
function sheetOf(button) {
  const screen = button.closest('.card, form') || document;
  const sheet = /** @type {HTMLElement} */ (all('.sheet', screen)[0].cloneNode(true));
  all('ol', sheet)[0].append(...all('.words li', screen).map((word) => word.cloneNode(true)));
  return sheet;
}

function removeCopy() {
  all('body > .sheet').forEach((copy) => copy.remove());
  document.body.toggleAttribute('data-printing', false);
}

local['phrase-print'] = (button) => {
  removeCopy();
  document.body.append(sheetOf(button));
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
  link.download = `${t('Starling recovery phrase#the name of a file')}.txt`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), keepDownloadMs);
};
