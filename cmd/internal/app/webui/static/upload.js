// Uploading files to the client process.
import {askToSend} from './dom.js';
import {t} from './language.js';
import {asLists, tab} from './socket.js';
import {transport} from './transport.js';

/**
 * What the user has sent or recorded, and the client does not have yet.
 * @typedef {object} Unsent
 * @property {string} id
 * @property {import('./socket.js').Args} args of its message
 * @property {File[]} files
 * @property {string[]} [pending] the names of files that are still being prepared
 * @property {number} [seconds] of a recording that the user has not sent
 */

/**
 * Uploads files with the arguments of their message.
 * @param {import('./socket.js').Args} args
 * @param {File[]} files
 * @param {(xhr: XMLHttpRequest) => void} [watch] called before the request starts
 * @returns {Promise<string>} the error's text, or ''
 */
export function upload(args, files, watch) {
  const query = new URLSearchParams();
  const lists = asLists({...args, file: files.map((f) => f.name), size: files.map((f) => String(f.size))});
  Object.entries(lists).forEach(([name, values]) => values.forEach((value) => query.append(name, value)));
  const body = new FormData();
  body.append('args', query.toString());
  files.forEach((file) => body.append('file', file));
  return new Promise((resolve) => {
    const xhr = transport.upload();
    xhr.open('POST', `${tab.files}upload`);
    xhr.onload = () => resolve(!xhr.getResponseHeader('Starling-Ask') ? xhr.responseText :
      askToSend(xhr.responseText).then((yes) => yes ? upload({...args, agreed: '1'}, files, watch) : t('Not sent')));
    xhr.onabort = () => resolve(t('Not sent'));
    xhr.onerror = () => resolve(t('The file could not be read'));
    if (watch) watch(xhr);
    xhr.send(body);
  });
}
