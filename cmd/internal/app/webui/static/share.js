// Passing links and files to other apps, through the system's sheet.
import {local} from './controls.js';
import {toast} from './dom.js';
import {t} from './language.js';

document.body.toggleAttribute('data-can-share', 'share' in navigator);

/** @param {Error} error */
function explain({name}) {
  if (name === 'NotAllowedError') toast(t('The browser did not allow that. Try again, or save the file.'));
  else if (name !== 'AbortError') toast(t('That could not be shared'));
}

local['share-link'] = ({dataset}) => navigator.share({text: dataset.link}).catch(explain);

/**
 * The last file, by its address. Its download can outlast the time in which a tap counts, and then the next tap
 * shares it at once.
 * @type {Map<string, File>}
 */
const fetched = new Map();

local['share-file'] = async ({dataset: {src = '', name = '', type}}) => {
  try {
    let file = fetched.get(src);
    fetched.clear();
    if (!file) {
      const response = await fetch(src);
      if (response.status === 204) return; // the server has told the user why
      if (!response.ok) throw new Error(`status ${response.status}`);
      file = new File([await response.blob()], name, {type});
    }
    if (!navigator.canShare({files: [file]})) return toast(t('This kind of file cannot be shared. Save it instead.'));
    fetched.set(src, file);
    await navigator.share({files: [file]});
    fetched.clear();
  } catch (error) {
    explain(/** @type {Error} */ (error));
  }
};
