// What another app has shared with this one (sw-share.js) goes into the composer of the chat that the user chooses.
import {addToDraft} from '../static/composer.js';
import {local} from '../static/controls.js';
import {on, request, tab} from '../static/socket.js';
import {stage} from '../static/staged.js';

/** @type {{files: File[], text: string} | null} */
let share = null;
let asked = false;

function ask() {
  if (!share || asked || tab.state.screen !== 'main') return;
  asked = true;
  request('dialog', {name: 'share-to'});
}

on('state', ask);

local['share-to'] = async ({dataset: {peer = ''}}) => {
  await request('open', {peer});
  if (!share || tab.state.peer !== peer) return;
  stage(share.files);
  addToDraft(peer, share.text);
  share = null;
};

if ('serviceWorker' in navigator && navigator.serviceWorker.controller) {
  navigator.serviceWorker.addEventListener('message', ({data}) => {
    share = data.share || share;
    ask();
  });
  navigator.serviceWorker.controller.postMessage('share');
}
