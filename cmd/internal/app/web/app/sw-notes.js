// Part of the service worker: the notes of push messages, which say who wrote in a group, and how a message begins.
//
// The client writes a card for each mailbox (webui/legend.go), with the keys of a few days.
// Layouts: docs/internals/formats/push.md.
/* global recall, remember, notifyCache, t */
/* exported isMarked, adoptCard, tidyCards, readNote */

/**
 * @typedef {object} Card
 * @property {string} scope
 * @property {string} version
 * @property {Record<string, Record<string, string>>} keys by the tag of a chat, and then by day
 * @property {{key: string, signing: string, name: string}[]} writers
 */

const sealedSize = 128;
const writerAt = 192;
const maxSeenNotes = 1000;

/** @param {string} text in base64 */
const bytesOf = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));

/**
 * @param {string} label
 * @param {Uint8Array[]} parts
 */
const labelled = (label, ...parts) =>
  Uint8Array.from([...new TextEncoder().encode(`starling/v1/${label}\0`), ...parts.flatMap((part) => [...part])]);

/**
 * @param {string} key in base64
 * @param {Uint8Array} data
 */
async function macOf(key, data) {
  const hmac = await crypto.subtle.importKey('raw', bytesOf(key), {name: 'HMAC', hash: 'SHA-256'}, false, ['sign']);
  return new Uint8Array(await crypto.subtle.sign('HMAC', hmac, data));
}

/**
 * Reports whether a key has made a mark for a tag.
 * @param {string} key in base64
 * @param {Uint8Array} tag
 * @param {Uint8Array} mark
 */
const isMarked = async (key, tag, mark) =>
  (await macOf(key, labelled('push-tag', tag.subarray(0, 8)))).subarray(0, 4).every((byte, i) => byte === mark[i]);

const today = () => Math.floor(Date.now() / 86400000);

/** @param {string} scope */
const cardName = (scope) => `card/${encodeURIComponent(scope)}`;

/**
 * Returns the versions of the stored cards, by scope.
 * @returns {Promise<Record<string, string>>}
 */
const cardVersions = () => recall('cards', {});

/**
 * @param {string} scope
 * @returns {Promise<Card>}
 */
const cardOf = (scope) => recall(cardName(scope), {scope, version: '', keys: {}, writers: []});

/**
 * Stores a card, unless its mailbox has left the legend meanwhile.
 * @param {Legend} legend
 * @param {Card} card
 */
async function adoptCard(legend, card) {
  if (!legend.mailboxes.some(({scope}) => scope === card.scope)) return;
  // tidyCards must find the card, even if the worker ends before the last step.
  await remember('cards', {...await cardVersions(), [card.scope]: ''});
  await remember(cardName(card.scope), card);
  await remember('cards', {...await cardVersions(), [card.scope]: card.version});
}

/**
 * Deletes the cards of mailboxes that the legend lacks and, once a day, the keys from before yesterday.
 * @param {Legend} legend
 */
async function tidyCards(legend) {
  const versions = await cardVersions();
  const newDay = await recall('tidied', 0) !== today();
  let deleted = false;
  for (const scope of Object.keys(versions)) {
    if (!legend.mailboxes.some((mailbox) => mailbox.scope === scope)) {
      await (await caches.open(notifyCache)).delete(`/${cardName(scope)}`);
      deleted = delete versions[scope];
    } else if (newDay) {
      const card = await cardOf(scope);
      for (const days of Object.values(card.keys)) {
        Object.keys(days).filter((day) => Number(day) < today() - 1).forEach((day) => delete days[day]);
      }
      await remember(cardName(scope), card);
    }
  }
  if (deleted) await remember('cards', versions);
  if (newDay) await remember('tidied', today());
}

/**
 * Returns the name of the member who has signed a note, or ''.
 * @param {Card} card
 * @param {Uint8Array} tag
 * @param {Uint8Array} note
 */
async function writerOf(card, tag, note) {
  const marked = await Promise.all(card.writers.map(({key}) => isMarked(key, tag, note.subarray(writerAt))));
  const writer = card.writers[marked.indexOf(true)];
  if (!writer) return '';
  const key = await crypto.subtle.importKey('raw', bytesOf(writer.signing), 'Ed25519', false, ['verify']);
  const signed = labelled('group-note-sign', bytesOf(writer.key), tag, note.subarray(0, sealedSize));
  return await crypto.subtle.verify('Ed25519', key, note.subarray(sealedSize, writerAt), signed) ? writer.name : '';
}

/**
 * Returns the plaintext of a note, or null if none of a chat's keys opens it.
 * @param {Record<string, string>} days
 * @param {boolean} inGroup
 * @param {Uint8Array} tag
 * @param {Uint8Array} note
 */
async function decryptNote(days, inGroup, tag, note) {
  for (const dayKey of [today(), today() - 1, today() + 1].map((day) => days[day]).filter(Boolean)) {
    const pad = (await macOf(dayKey, labelled('push-note', tag))).subarray(0, 16);
    const wrapped = [0, 1, 2, 3].map((place) => pad.map((byte, i) => byte ^ note[sealedSize + 16 * place + i]));
    for (const raw of inGroup ? [pad] : wrapped) {
      const key = await crypto.subtle.importKey('raw', raw, 'AES-GCM', false, ['decrypt']);
      const cipher = {name: 'AES-GCM', iv: new Uint8Array(12)};
      const plain = await crypto.subtle.decrypt(cipher, key, note.subarray(0, sealedSize)).catch(() => null);
      if (plain) return new Uint8Array(plain);
    }
  }
  return null;
}

/**
 * Returns the line for a preview. Its sender may have a modified client, so line breaks and changes of direction
 * are removed.
 * @param {Uint8Array} plain
 */
async function previewLine(plain) {
  const text = new TextDecoder().decode(plain.subarray(1))
      .replace(/[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/gu, ' ').trim();
  switch (plain[0]) {
    case 1: return text;
    case 2: return `📷 ${text || await t('Photo')}`;
    case 3: return `🎤 ${text || await t('Voice message')}`;
    case 4: return `📊 ${await t('Poll')}: ${text}`;
    case 5: return `🎥 ${text || await t('Video')}`;
    case 6: return `📎 ${text || await t('File')}`;
    case 7: return `📍 ${await t('Location')}`;
    default: return '';
  }
}

/**
 * Reports whether a tag is new, and remembers it. A node could otherwise show a preview again.
 * @param {Uint8Array} tag
 */
async function isFirstSight(tag) {
  const name = btoa(String.fromCharCode(...tag));
  const seen = await recall('seen', /** @type {string[]} */ ([]));
  if (seen.includes(name)) return false;
  await remember('seen', [...seen, name].slice(-maxSeenNotes));
  return true;
}

/**
 * Returns what a note shows of its message. Whatever fails is left out.
 * @param {Mark} mark
 * @param {boolean} inGroup
 * @param {boolean} withText
 */
async function readNote({scope, chat, tag = '', note = ''}, inGroup, withText) {
  const shown = {writer: '', text: ''};
  try {
    const card = await cardOf(scope);
    if (inGroup) shown.writer = await writerOf(card, bytesOf(tag), bytesOf(note));
    if (!withText || inGroup && !shown.writer) return shown;
    const plain = await decryptNote(card.keys[chat] || {}, inGroup, bytesOf(tag), bytesOf(note));
    if (plain && await isFirstSight(bytesOf(tag))) shown.text = await previewLine(plain);
  } catch (error) {
    // The note is malformed, or the browser lacks Ed25519.
  }
  return shown;
}
