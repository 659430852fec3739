// Checks of one screen. Each function of audit returns a list of faults.
window.audit = window.audit || (() => {
  /** The part of the page that the user can operate. */
  const scope = () => document.querySelector('dialog:modal') || document.body;
  /** @param {Element} e */
  const isShown = (e) => e.checkVisibility({visibilityProperty: true}) && !e.closest('.unseen, svg') &&
    !e.closest('details:not([open]) > :not(summary)');
  /** @param {string} selector */
  const shown = (selector) => [...scope().querySelectorAll(selector)].filter(isShown);
  /** @param {Element} e */
  const nameOf = (e) => `<${e.localName} class="${e.className}"> ${(e.ariaLabel || e.textContent).trim().slice(0, 50)}`;
  const controls = () => shown('button, a[href], input, textarea, select, summary, [role="button"]')
      .filter((e) => !e.disabled);

  /** The controls of a list's other items are reached by the arrow keys, and so are radio buttons. */
  const stops = () => [...controls(), ...shown('.msg[tabindex="0"]')].filter((e) => {
    const item = e.closest('#list .row, #rows .msg, #suggestions *');
    if (e.type === 'radio') return e.checked;
    return !item || item.tabIndex === 0;
  });

  const reached = new Set();
  let focusFaults = [];

  function checkFocus({target}) {
    reached.add(target);
    const ring = [target, target.closest('.box, search, .wave'), target.matches('.msg') && target.querySelector('.bubble')]
        .some((e) => e && getComputedStyle(e).outlineStyle !== 'none' && parseFloat(getComputedStyle(e).outlineWidth) >= 1);
    if (!ring && target.type !== 'datetime-local') focusFaults.push(`${nameOf(target)} does not show the focus`);
  }

  /** @param {string} color as rgb() */
  function luminance(color) {
    const [r, g, b] = color.match(/[\d.]+/g).map((c) => c / 255)
        .map((c) => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
    return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
  }

  /** @param {Element} e */
  function backdropOf(e) {
    const color = getComputedStyle(e).backgroundColor;
    return color.startsWith('rgb(') || !e.parentElement ? color : backdropOf(e.parentElement);
  }

  /** Text nodes that are neither from users nor formatted by the browser. */
  function ownTexts() {
    const walker = document.createTreeWalker(scope(), NodeFilter.SHOW_TEXT);
    const nodes = [];
    while (walker.nextNode()) nodes.push(walker.currentNode);
    const data = 'bdi, code, textarea, .text, .code, .words, .avatar, .preview, [data-form], kbd[translate], #styles [translate]';
    return nodes.filter((n) => n.data.trim() && isShown(n.parentElement) && !n.parentElement.closest(data));
  }

  return {
    stops,
    watchFocus() {
      reached.clear();
      focusFaults = [];
      addEventListener('focusin', checkFocus);
      const outside = !scope().contains(document.activeElement) || document.activeElement === document.body;
      return outside ? ['nothing has the focus'] : [];
    },
    unreached() {
      removeEventListener('focusin', checkFocus);
      const missed = stops().filter((e) => !reached.has(e) && e !== document.activeElement);
      return [...focusFaults, ...missed.map((e) => `the Tab key does not reach ${nameOf(e)}`)];
    },
    /** WCAG's 1.4.11 for fields, and 2.5.8 for all controls outside sentences. */
    shapes() {
      const faults = [];
      for (const field of shown('input:not([type="checkbox"], [type="radio"], [type="range"]), textarea, select')) {
        const box = field.closest('.box, search') || field;
        const {borderTopColor, borderTopWidth} = getComputedStyle(box);
        const pair = [luminance(borderTopColor), luminance(backdropOf(box.parentElement))];
        const ratio = parseFloat(borderTopWidth) ? Math.max(...pair) / Math.min(...pair) : 1;
        if (ratio < 3) faults.push(`the border of ${nameOf(field)} has a contrast of ${ratio.toFixed(1)}`);
      }
      for (const control of controls().filter((e) => getComputedStyle(e).display !== 'inline')) {
        const label = control.closest('label');
        const {width, height} = (label || control).getBoundingClientRect();
        if (Math.min(width, height) < 23.5) faults.push(`${nameOf(control)} has only ${width} by ${height} pixels`);
      }
      return faults;
    },
    /** In the pseudo-language, only names and other data have letters of ASCII. */
    untranslated() { // the title of a reaction has only names
      const labels = ['aria-label', 'title', 'placeholder', 'alt'].flatMap((name) =>
        shown(`[${name}]`).filter((e) => name !== 'title' || !e.closest('.reactions')).map((e) => e.getAttribute(name)));
      const data = /^(Starling|starling:…|socks5:.*|[\w-]+\.(png|jpg|txt))$/;
      return [...ownTexts().map((n) => n.data.trim()), ...labels]
          .filter((text) => /[A-Za-z]{2}/.test(text.replace(/\[.*\]/s, '')) && !data.test(text))
          .map((text) => `"${text}" is not in the catalog`);
    },
    /** Finds text that leaves the screen, its control, or an element that cuts it off. Previews end in an ellipsis. */
    clipped() {
      const faults = [];
      for (const node of ownTexts().filter((n) => !n.parentElement.closest('.last, .title small, .quick'))) {
        const range = document.createRange();
        range.selectNode(node);
        const text = range.getBoundingClientRect();
        const boxes = [new DOMRect(0, -1e6, innerWidth, 2e6)];
        for (let e = node.parentElement; e && !e.matches('body'); e = e.parentElement) {
          const {overflowX, overflowY, display} = getComputedStyle(e);
          const {x, y, width, height} = e.getBoundingClientRect();
          if (e.matches('button, .bar') || overflowY === 'hidden') boxes.push(new DOMRect(x, y - 4, width, height + 8));
          else if (overflowX !== 'visible' || e.matches('.grow, dd, dt') && display !== 'inline') {
            boxes.push(new DOMRect(x, -1e6, width, 2e6));
          }
          if (e.matches('dialog')) break;
        }
        const outside = (box) => text.left < box.left - 1 || text.right > box.right + 1 || text.top < box.top ||
          text.bottom > box.bottom;
        if (text.width && boxes.some(outside)) faults.push(`"${node.data.trim()}" is cut off`);
      }
      const offScreen = controls().filter((e) => !e.closest('.quick') &&
        (e.getBoundingClientRect().left < -1 || e.getBoundingClientRect().right > innerWidth + 1));
      const squeezed = shown('.item > .grow').filter((e) => e.offsetWidth < 64 && e.offsetHeight > 64);
      return [...faults, ...offScreen.map((e) => `${nameOf(e)} leaves the screen`),
        ...squeezed.map((e) => `${nameOf(e)} has no room`)];
    },
  };
})();
