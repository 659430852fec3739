// Finding the device's location, and opening one in the system's map; see templates/location.html.
import {local, report} from './controls.js';
import {all} from './dom.js';
import {t} from './language.js';

// It only fills in the form, so nothing is sent until the user confirms.
local.locate = (button) => {
  const form = /** @type {HTMLFormElement} */ (button.closest('form'));
  const field = /** @type {HTMLInputElement} */ (form.elements.namedItem('location'));
  const [accuracy] = all('.accuracy', form);
  const before = field.value;

  /** @param {GeolocationPosition} position */
  const found = ({coords}) => {
    button.ariaBusy = null;
    if (field.value !== before) return; // the user has typed another place meanwhile
    field.value = `${coords.latitude.toFixed(5)}, ${coords.longitude.toFixed(5)}`;
    accuracy.textContent = t('Accurate to about {meters} m', {meters: String(Math.ceil(coords.accuracy))});
    field.oninput = () => accuracy.replaceChildren();
  };
  const failed = () => {
    button.ariaBusy = null;
    if (!form.isConnected) return;
    report(form, t('Your location is not available. Allow it in your device or browser settings, or enter it here.'));
  };

  report(form, '');
  if (!navigator.geolocation) return failed();
  button.ariaBusy = 'true';
  navigator.geolocation.getCurrentPosition(found, failed, {enableHighAccuracy: true, timeout: 20000});
};

// Apple's systems have no app for geo: links, and Android's maps set a marker only for a query.
local['open-map'] = (link) => {
  const {at} = link.dataset;
  if (/Mac|iPhone|iPad/.test(navigator.userAgent)) link.setAttribute('href', `maps://?ll=${at}&q=${at}`);
  else if (/Android/.test(navigator.userAgent)) link.setAttribute('href', `geo:${at}?q=${at}`);
};
