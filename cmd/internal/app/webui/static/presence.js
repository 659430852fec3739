// Whether somebody is at the page. The focus alone does not show that: a window keeps it when its user walks away.

/** How long after an input the user counts as present. The terminal UI has the same limit. */
const presentForMs = 45000;

/** By the wall clock, which also counts the machine's sleep. */
let inputAt = -Infinity;
let wasAttended = false;

/** @type {(() => void)[]} */
const listeners = [];

/** Reports whether the page is visible, has the focus, and had input recently. */
export function isAttended() {
  const idle = Date.now() - inputAt;
  return document.hasFocus() && !document.hidden && idle >= 0 && idle < presentForMs;
}

/**
 * Registers a function that is called when isAttended changes.
 * @param {() => void} listener
 */
export function onAttendance(listener) {
  listeners.push(listener);
}

function check() {
  if (isAttended() === wasAttended) return;
  wasAttended = !wasAttended;
  listeners.forEach((listener) => listener());
}

/** Records an action of the user, which can also be a click on a notification. */
export function noteInput() {
  check(); // the timer may not have noticed the absence yet
  inputAt = Date.now();
  check();
}

for (const name of ['pointerdown', 'click', 'keydown', 'keyup', 'input', 'wheel', 'touchmove']) {
  addEventListener(name, ({isTrusted}) => isTrusted && noteInput(), {passive: true, capture: true});
}

let pointerAt = '';

// Browsers also report a move when the page changes under a pointer that rests.
addEventListener('pointermove', ({isTrusted, screenX, screenY}) => {
  const before = pointerAt;
  pointerAt = `${screenX} ${screenY}`;
  if (isTrusted && before && before !== pointerAt) noteInput();
}, {passive: true, capture: true});

addEventListener('focus', check);
addEventListener('blur', check);
document.addEventListener('visibilitychange', check);
setInterval(check, 1000);
