// Tells the user if the browser lacks something. It is not a module, so that old browsers run it too.
(function() {
  const needs = {
    'HTTPS': window.isSecureContext,
    'WebAssembly': 'WebAssembly' in window,
    'service workers': 'serviceWorker' in navigator,
    'locks': 'locks' in navigator,
    'a private file system': 'storage' in navigator && 'getDirectory' in navigator.storage,
    'popovers': 'togglePopover' in document.body,
    'current style sheets': CSS.supports('color', 'light-dark(red, red)'),
  };
  const missing = Object.entries(needs).filter((need) => !need[1]).map((need) => need[0]);
  if (missing.length === 0) return;
  /** @param {string} selector */
  const find = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));
  find('#gate').dataset.show = 'unsupported';
  find('[data-for="unsupported"]').className = 'shown';
  find('#gate-detail').textContent = 'Missing: ' + missing.join(', ');
  find('[data-for="unsupported"] button').onclick = () => navigator.clipboard.writeText(location.href);
})();
