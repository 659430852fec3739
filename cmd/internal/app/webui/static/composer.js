// The composer: text, drafts, styles, typing indicators, and the completion of mentions and emoji.
import {local, report, returnFocusTo} from './controls.js';
import {all, announce, byId, element, isComposing, toast} from './dom.js';
import {t} from './language.js';
import {choose, chosenIn, loadMembers, matchingMembers} from './mentions.js';
import {on, request, tab} from './socket.js';
import {hasStaged, onStaged, sendStaged} from './staged.js';

const text = /** @type {HTMLTextAreaElement} */ (byId('text'));
const suggestions = byId('suggestions');

/** The conversation that the text belongs to. */
let peer = '';
/** The draft as the server last had it. */
let saved = '';
let saveTimer = 0;
let typedAt = 0;
/** Whether the caret is in a mention. */
let mentioning = false;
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
  mentioning = false;
  offer([]);
  byId('styles').hidden = true;
  showButtons();
}

/**
 * Puts a text before the draft of a conversation.
 * @param {string} owner
 * @param {string} value
 */
export function addToDraft(owner, value) {
  if (owner !== peer) return void unsent.set(owner, [unsent.get(owner), value].filter(Boolean).join('\n'));
  setText([value, text.value].filter(Boolean).join('\n'));
  saveDraft();
}

/**
 * Texts whose sending failed after the user had left their conversation, by conversation.
 * @type {Map<string, string>}
 */
const unsent = new Map();

/**
 * Drafts that the server has not confirmed, and the texts of unfinished edits, by conversation.
 * @type {Map<string, string>}
 */
const saving = new Map();
/** @type {Map<string, string>} */
const edits = new Map();

async function saveDraft() {
  clearTimeout(saveTimer);
  saveTimer = 0;
  const owner = peer;
  const draft = text.value.trim() ? text.value : '';
  if (!peer || displaced !== null || draft === saved) return;
  saved = draft;
  saving.set(owner, draft);
  await request('draft', {peer, text: draft});
  if (saving.get(owner) === draft) saving.delete(owner);
}

/**
 * Leaves the text with its conversation, and shows that of the next.
 * @param {import('./socket.js').State} state
 */
function switchTo(state) {
  saveDraft();
  if (displaced !== null) edits.set(peer, text.value);
  peer = state.peer || '';
  displaced = null;
  saved = saving.has(peer) ? saving.get(peer) || '' : state.draft || '';
  setText([unsent.get(peer), saved].filter(Boolean).join('\n'));
  if (unsent.delete(peer)) saveDraft();
  if (state.edit) {
    displaced = text.value;
    setText(edits.get(peer) || '');
  }
  edits.delete(peer);
  // In the list, the arrow keys keep moving between conversations. On a phone, the keyboard would cover the messages.
  const keepFocus = document.querySelector('#list :focus-visible') || matchMedia('(pointer: coarse)').matches;
  if (peer && !keepFocus) queueMicrotask(focusConversation);
}

/** Moves the focus to the text, or to the title of a conversation in which the user cannot write. */
function focusConversation() {
  text.focus();
  if (document.activeElement !== text) all('#head .title').forEach((title) => title.focus());
}

on('state', (/** @type {import('./socket.js').State} */ state) => {
  text.spellcheck = Boolean(state.spelling);
  const draft = state.draft || '';
  const busy = saveTimer || saving.has(peer) || displaced !== null || document.hasFocus() && text.matches(':focus');
  if ((state.peer || '') !== peer) {
    switchTo(state);
  } else if (displaced !== null && !state.edit) {
    setText(displaced);
    displaced = null;
  } else if (draft !== saved && !busy) {
    saved = draft; // another tab or device has changed it
    setText(draft);
  }
  if (state.screen === 'start') edits.clear(); // the profile is locked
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
  const mention = chosenIn(peer, text.value);
  const args = {peer, reply, edit, at, mention, text: text.value.trim(), id: crypto.randomUUID()};
  if (!args.text && (edit || !hasStaged())) return '';
  const tooLong = new TextEncoder().encode(args.text).length > 65536;
  if (tooLong) return t('The text is too long. Attach it as a file instead.');
  tab.state.reply = '';
  typedAt = 0;
  setText('');
  const sending = hasStaged() && !edit ? sendStaged(args) : request('send', args);
  saveDraft();
  const error = await sending;
  if (error) addToDraft(args.peer, args.text);
  return error;
}

local.send = async () => {
  text.focus();
  const error = await send();
  if (error) toast(error);
};

local.schedule = async (form) => {
  const at = new Date(String(new FormData(/** @type {HTMLFormElement} */ (form)).get('at')));
  const error = at.getTime() > Date.now() ? await send(at.toISOString()) : t('Choose a time in the future.');
  if (error) report(form, error);
  else request('dialog');
};

local.insert = (button) => {
  text.setRangeText(button.dataset.emoji || '', text.selectionStart, text.selectionEnd, 'end');
  changed();
  returnFocusTo(text);
};

/** Scripts that need no space before a mention, as in plain.JoinsWords. */
const joining = ['Han', 'Hiragana', 'Katakana', 'Hangul', 'Thai', 'Lao', 'Khmer', 'Myanmar', 'Tibetan']
    .map((script) => `\\p{sc=${script}}`).join('');
const partialMention = new RegExp(
    `(?:^|[^\\p{L}\\p{N}_]|[ー${joining}])([@＠](?:[^\\s@＠]+ ){0,3}[^\\s@＠]+|[@＠])$`, 'u');
/** A name has three characters or its closing colon, so that :-P and :D are none. */
const partialEmoji = /(?:^|\s)(:(?:[+-]1:?|\w[\w+-]{2,}:?|\w\w:))$/;
/** Such as :DDD. */
const longEmoticon = /^:(.)\1+$/i;

/** Returns the mention or the emoji's name that is being typed at the caret, with its @ or colon, or ''. */
function partial() {
  const before = text.value.slice(0, text.selectionStart);
  const found = partialEmoji.exec(before) || partialMention.exec(before);
  return found && !longEmoticon.test(found[1]) ? found[1] : '';
}

/** @param {number} at the place of the suggestion that Enter takes */
function selectSuggestion(at) {
  all('button', suggestions).forEach((option, i) => option.ariaSelected = String(i === at));
  text.setAttribute('aria-activedescendant', `suggestion-${at}`);
  byId(`suggestion-${at}`).scrollIntoView({block: 'nearest'});
}

/** @param {{label: string, value: string, id?: string}[]} choices */
function offer(choices) {
  const before = suggestions.textContent;
  const option = {'class': 'item', 'role': 'option', 'tabindex': '-1', 'data-local': 'complete', 'translate': 'no'};
  suggestions.replaceChildren(...choices.map(({label, value, id = ''}, i) =>
    element('button', {...option, 'id': `suggestion-${i}`, 'data-value': value, 'data-member': id},
        element('bdi', {}, label))));
  suggestions.hidden = choices.length === 0;
  if (choices.length === 0) return text.removeAttribute('aria-activedescendant');
  selectSuggestion(0);
  if (suggestions.textContent === before) return;
  announce(t('{count} suggestions. Enter inserts {name}.', {count: choices.length, name: choices[0].label}));
}

function offerMembers() {
  const members = mentioning ? matchingMembers(partial().slice(1)).slice(0, 8) : [];
  offer(members.map(({id, label, name}) => ({id, label, value: `@${name} `})));
}

function suggest() {
  const typed = partial();
  const inMention = /^[@＠]/.test(typed);
  if (inMention && !mentioning) loadMembers();
  mentioning = inMention;
  offerMembers();
  if (typed[0] === ':') request('emoji', {text: typed});
}

// An open list stays, because the user may be choosing from it.
on('members', () => mentioning && suggestions.hidden && offerMembers());

/** @param {string} value replaces what partial returns */
function complete(value) {
  const end = text.selectionStart;
  text.setRangeText(value, end - partial().length, end, 'end');
  text.focus();
  changed();
}

local.complete = ({dataset}) => {
  choose(dataset.member || '');
  complete(dataset.value || '');
};

on('emoji', (/** @type {{typed: string, found: {Character: string, Name: string}[]}} */ {typed, found}) => {
  if (typed.endsWith(':') && found.length) {
    // The user may have typed on meanwhile.
    const at = text.value.lastIndexOf(typed, text.selectionStart);
    const end = at + typed.length;
    // With the caret at the end, 'preserve' would select the emoji, and the next key would replace it.
    if (at >= 0) text.setRangeText(found[0].Character, at, end, text.selectionEnd === end ? 'end' : 'preserve');
    changed();
  } else if (typed === partial()) {
    offer(found.map(({Character, Name}) => ({label: `${Character} ${Name}`, value: Character})));
  }
});

/** @param {string} mark is put around the selected text, or removed from there */
function style(mark) {
  const selected = text.value.slice(text.selectionStart, text.selectionEnd);
  const start = text.selectionStart + (selected.trim() ? selected.search(/\S/) : 0);
  const inner = selected.trim();
  const end = start + inner.length;
  const around = mark === '`' && inner.includes('\n') ? '```' : mark;
  const marked = text.value.slice(0, start).endsWith(around) && text.value.startsWith(around, end);
  const byLine = inner.includes('\n') && '*_~'.includes(mark);
  const wrapped = byLine ? inner.replace(/\S(?:.*\S)?/g, `${mark}$&${mark}`) : around + inner + around;
  const from = marked ? start - around.length : start;
  text.focus();
  text.setSelectionRange(from, marked ? end + around.length : end);
  document.execCommand('insertText', false, marked ? inner : wrapped); // unlike setRangeText, it can be undone
  if (marked) text.setSelectionRange(from, from + inner.length);
  else if (!byLine) text.setSelectionRange(start + around.length, end + around.length);
}

local.style = (button) => style(button.dataset.mark || '');

document.addEventListener('selectionchange', () => {
  byId('styles').hidden = text.selectionStart === text.selectionEnd || !byId('composer').matches(':focus-within');
});

/** @type {Record<string, string>} */
const styleKeys = {b: '*', i: '_', e: '`', X: '~', B: '||'};

function changed() {
  showButtons();
  chosenIn(peer, text.value);
  suggest();
  clearTimeout(saveTimer);
  saveTimer = setTimeout(saveDraft, 600);
  if (text.value && Date.now() - typedAt > 4000) {
    typedAt = Date.now();
    if (tab.state.type === 'direct') request('typing', {peer}); // sends no indicator if the setting is off
    else request('composing');
  }
}

text.addEventListener('input', changed);
text.addEventListener('blur', saveDraft);
text.addEventListener('blur', () => offer([]));
suggestions.addEventListener('mousedown', (event) => event.preventDefault()); // the text keeps the focus
addEventListener('pagehide', saveDraft);
document.addEventListener('visibilitychange', saveDraft); // a phone ends a hidden page without notice

/**
 * @param {string} key
 * @returns {boolean} whether the list of suggestions has used the key
 */
function steerSuggestions(key) {
  const options = all('button', suggestions);
  const at = options.findIndex((option) => option.ariaSelected === 'true');
  if (key === 'Enter' || key === 'Tab') options[at].click();
  else if (key === 'Escape') offer([]);
  else if (key === 'ArrowDown') selectSuggestion((at + 1) % options.length);
  else if (key === 'ArrowUp') selectSuggestion((at + options.length - 1) % options.length);
  else return false;
  return true;
}

/**
 * Pages through the messages, unless the draft has pages itself.
 * @param {KeyboardEvent} event
 * @returns {boolean} whether the key was used
 */
function scrollThread({key, shiftKey, ctrlKey}) {
  const direction = {PageUp: -1, PageDown: 1}[key];
  if (!direction || shiftKey || ctrlKey || text.scrollHeight > text.clientHeight + 1) return false;
  byId('scroller').scrollBy(0, direction * 0.85 * byId('scroller').clientHeight);
  return true;
}

text.addEventListener('keydown', (event) => {
  if (isComposing(event) || event.altKey) return;
  const mark = styleKeys[event.shiftKey ? event.key.toUpperCase() : event.key.toLowerCase()];
  if (mark && (navigator.platform.startsWith('Mac') ? event.metaKey : event.ctrlKey)) {
    style(mark);
  } else if (suggestions.hidden || !steerSuggestions(event.key)) {
    if (event.key === 'Enter' && !event.shiftKey) local.send(text);
    else if (event.key === 'ArrowUp' && !text.value) request('edit');
    else if (!scrollThread(event)) return;
  }
  event.preventDefault();
  event.stopPropagation();
});
