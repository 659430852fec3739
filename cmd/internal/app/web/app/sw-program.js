// Part of the service worker: a second copy of the program, in the HTTP cache.
//
// Chromium keeps all optimized code of a module from there, but only a start's first batch for one from Cache Storage.
// The client's worker uses that copy only while a record here says that it was verified.
/* global sw, cacheName, keyOf, verify */
/* exported offerProgram, refillProgram, downloadProgram */

const programName = 'app/starling.wasm';
const programRecord = '/app/cached-program';
const isChromium = 'userAgentData' in navigator;

const refillEveryMs = 24 * 60 * 60 * 1000;
/** Lets the client start and fetch its messages first. */
const refillDelayMs = 15000;

/**
 * @typedef {object} ProgramRecord
 * @property {boolean} verified the HTTP cache had the right bytes, and nothing has replaced them
 * @property {number} refillAt Unix milliseconds
 */

/** @param {ProgramRecord} record */
async function recordProgram(record) {
  await (await caches.open(cacheName)).put(programRecord, new Response(JSON.stringify(record)));
}

/** @returns {Promise<ProgramRecord>} */
async function recordedProgram() {
  const kept = await caches.match(programRecord, {cacheName});
  return kept ? kept.json() : {verified: false, refillAt: 0};
}

/**
 * Downloads the program through the HTTP cache.
 * @param {(bytes: number) => void} progress
 */
async function downloadProgram(progress) {
  await recordProgram({verified: false, refillAt: 0});
  const response = await fetch(keyOf(programName), {cache: isChromium ? 'reload' : 'no-store', credentials: 'omit'});
  const refillAt = Date.now() + refillEveryMs;
  await recordProgram({verified: false, refillAt});
  const storable = isChromium && !/no-store/.test(response.headers.get('Cache-Control') || '');
  const program = await verify(programName, response, progress);
  await recordProgram({verified: storable, refillAt: storable ? refillAt : Number.MAX_SAFE_INTEGER});
  return program;
}

/** Answers with the address of the copy, or with nothing. */
async function offerProgram() {
  return new Response((await recordedProgram()).verified ? keyOf(programName) : '');
}

let refilling = Promise.resolve();

/** Downloads the copy again, after the client's worker has found none. */
function refillProgram() {
  refilling = refilling.then(refillIfDue).catch(() => {}); // the stored copy serves meanwhile
  return refilling;
}

async function refillIfDue() {
  if (!isChromium || Date.now() < (await recordedProgram()).refillAt) return;
  await new Promise((resolve) => setTimeout(resolve, refillDelayMs));
  const {saveData, type} = sw.navigator.connection || {saveData: false, type: ''};
  if (saveData || type === 'cellular' || sw.registration.waiting) return;
  await downloadProgram(() => {});
}
