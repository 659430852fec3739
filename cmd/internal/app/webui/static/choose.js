// Choosing files: the picker, the camera, pasting and dropping.
import {local, report} from './controls.js';
import {byId, toast} from './dom.js';
import {t} from './language.js';
import {tab} from './socket.js';
import {stage} from './staged.js';
import {transport} from './transport.js';
import {upload} from './upload.js';

const picker = /** @type {HTMLInputElement} */ (byId('picker'));

/**
 * @param {boolean} onePicture
 * @param {(files: FileList) => void} chosen
 */
function pick(onePicture, chosen, fromCamera = false) {
  if (fromCamera) picker.setAttribute('capture', 'environment');
  else picker.removeAttribute('capture');
  Object.assign(picker, {value: '', multiple: !onePicture, accept: onePicture ? 'image/*' : ''});
  picker.onchange = () => picker.files && picker.files.length && chosen(picker.files);
  picker.click();
}

local.attach = () => pick(false, stage);
local.camera = () => pick(true, stage, true);
local.avatar = ({dataset}) => pick(true, async (files) => {
  const error = await upload({avatar: dataset.avatar}, [files[0]]);
  if (error) toast(error);
});

local.import = async (form) => {
  form.setAttribute('aria-busy', 'true');
  report(form, await new Promise((resolve) => {
    const xhr = transport.upload();
    xhr.open('POST', `${tab.files}import`);
    xhr.onload = () => resolve(xhr.responseText);
    xhr.onerror = () => resolve(t('The file could not be read'));
    xhr.send(new FormData(/** @type {HTMLFormElement} */ (form)));
  }));
  form.removeAttribute('aria-busy');
};

addEventListener('paste', (event) => {
  const data = /** @type {ClipboardEvent} */ (event).clipboardData;
  // Spreadsheets put a picture of their cells beside the text.
  if (!data || data.files.length === 0 || data.types.includes('text/html') && data.getData('text/plain')) return;
  event.preventDefault();
  stage(data.files);
});

for (const name of /** @type {const} */ (['dragenter', 'dragover', 'dragleave', 'drop'])) {
  addEventListener(name, (event) => {
    if (!event.dataTransfer || !event.dataTransfer.types.includes('Files')) return;
    event.preventDefault(); // the browser would leave the page to show the file
    const inside = name !== 'drop' && (name !== 'dragleave' || Boolean(event.relatedTarget));
    document.body.toggleAttribute('data-dropping', inside && Boolean(tab.state.canWrite));
    if (name === 'drop') stage(event.dataTransfer.files);
  });
}
