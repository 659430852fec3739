// The composer: text, drafts, typing indicators and mentions.
import {fold, local, report} from './controls.js';
import {all, byId, element, toast} from './dom.js';
import {on, request, tab} from './socket.js';
import {hasStaged, onStaged, sendStaged} from './upload.js';

const text = /** @type {HTMLTextAreaElement} */ (byId('text'));
const suggestions = byId('suggestions');

/** The conversation that the text belongs to. */
let peer = '';
/** The draft as the server last had it. */
let saved = '';
let saveTimer = 0;
let typedAt = 0;
/**
 * The text that an edit has displaced.
 * @type {string | null}
 */
let displaced = null;

function showButtons() {
  byId('composer').classList.toggle('has-content', text.value.trim() !== '' || hasStaged());
}
onStaged(showButtons);

/** @param {string} value */
function setText(value) {
  text.value = value;
  suggestions.hidden = true;
  showButtons();
}

/**
 * Texts whose sending failed after the user had left their conversation, by conversation.
 * @type {Map<string, string>}
 */
const unsent = new Map();

function saveDraft() {
  clearTimeout(saveTimer);
  saveTimer = 0;
  const draft = text.value.trim() ? text.value : '';
  if (peer && displaced === null && draft !== saved) request('draft', {peer, text: saved = draft});
}

on('state', (/** @type {import('./socket.js').State} */ state) => {
  text.spellcheck = Boolean(state.spelling);
  const draft = state.draft || '';
  if ((state.peer || '') !== peer) {
    saveDraft();
    peer = state.peer || '';
    displaced = null;
    setText([unsent.get(peer), saved = draft].filter(Boolean).join('\n'));
    if (unsent.delete(peer)) saveDraft();
    // In the list, the arrow keys keep moving between conversations.
    if (peer && !document.querySelector('#list :focus-visible')) queueMicrotask(() => text.focus());
  } else if (displaced !== null && !state.edit) {
    setText(displaced);
    displaced = null;
  } else if (draft !== saved && !saveTimer && displaced === null && !(document.hasFocus() && text.matches(':focus'))) {
    setText(saved = draft); // another tab or device has changed it
  }
});

on('compose', (value) => {
  if (displaced === null) saveDraft();
  displaced = displaced === null ? text.value : displaced;
  setText(value);
  queueMicrotask(() => text.focus());
});
on('focus', () => queueMicrotask(() => text.focus()));

/**
 * Sends the composer's content. If that fails, the text comes back.
 * @param {string} [at] when to send it
 * @returns {Promise<string>} the error's text, or ''
 */
async function send(at) {
  const {reply, edit} = tab.state;
  const args = {peer, reply, edit, at, text: text.value.trim(), id: crypto.randomUUID()};
  if (!args.text && (edit || !hasStaged())) return '';
  if (new TextEncoder().encode(args.text).length > 65536) return 'The text is too long. Attach it as a file instead.';
  tab.state.reply = '';
  typedAt = 0;
  setText('');
  const sending = hasStaged() && !edit ? sendStaged(args) : request('send', args);
  saveDraft();
  const error = await sending;
  if (error && peer === args.peer) setText([args.text, text.value].filter(Boolean).join('\n'));
  else if (error) unsent.set(args.peer, [unsent.get(args.peer), args.text].filter(Boolean).join('\n'));
  return error;
}

local.send = async () => {
  text.focus();
  const error = await send();
  if (error) toast(error);
};

local.schedule = async (form) => {
  const at = new Date(String(new FormData(/** @type {HTMLFormElement} */ (form)).get('at')));
  const error = at.getTime() > Date.now() ? await send(at.toISOString()) : 'Choose a time in the future.';
  if (error) report(form, error);
  else request('dialog');
};

local.insert = (button) => {
  text.setRangeText(button.dataset.emoji || '', text.selectionStart, text.selectionEnd, 'end');
  changed();
  request('dialog').then(() => text.focus());
};

/** Returns the mention that is being typed at the caret, with its @, or ''. */
function partialMention() {
  const found = /(?:^|\s)(@[^\s@]*)$/.exec(text.value.slice(0, text.selectionStart));
  return found ? found[1] : '';
}

function suggest() {
  const typed = partialMention();
  const names = all('#members option').map((option) => option.getAttribute('value') || '')
    .filter((name) => typed && fold(name).includes(fold(typed.slice(1)))).slice(0, 6);
  const option = {'class': 'item', 'role': 'option', 'tabindex': '-1', 'data-local': 'mention'};
  suggestions.replaceChildren(...names.map((name, i) => element('button', {...option, 'aria-selected': `${!i}`},
    name)));
  suggestions.hidden = names.length === 0;
}

local.mention = (option) => {
  const end = text.selectionStart;
  text.setRangeText(`@${option.textContent} `, end - partialMention().length, end, 'end');
  text.focus();
  changed();
};

function changed() {
  showButtons();
  suggest();
  clearTimeout(saveTimer);
  saveTimer = setTimeout(saveDraft, 600);
  if (tab.state.type === 'direct' && text.value && Date.now() - typedAt > 4000) {
    typedAt = Date.now();
    request('typing', {peer}); // refused if the setting is off
  }
}

text.addEventListener('input', changed);
text.addEventListener('blur', saveDraft);
addEventListener('pagehide', saveDraft);

/**
 * @param {string} key
 * @returns {boolean} whether the list of members has used the key
 */
function steerSuggestions(key) {
  const options = all('button', suggestions);
  const at = options.findIndex((option) => option.ariaSelected === 'true');
  if (key === 'Enter' || key === 'Tab') options[at].click();
  else if (key === 'Escape') suggestions.hidden = true;
  else if (key !== 'ArrowDown' && key !== 'ArrowUp') return false;
  const next = (at + (key === 'ArrowDown' ? 1 : options.length - 1)) % options.length;
  options.forEach((option, i) => option.ariaSelected = String(i === next));
  return true;
}

text.addEventListener('keydown', (event) => {
  if (event.isComposing || event.altKey) return;
  if (suggestions.hidden || !steerSuggestions(event.key)) {
    if (event.key === 'Enter' && !event.shiftKey) local.send(text);
    else if (event.key === 'ArrowUp' && !text.value) request('edit');
    else return;
  }
  event.preventDefault();
  event.stopPropagation();
});
