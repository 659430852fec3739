// A worker for one long computation at a time; see cmd/internal/app/web/grinder.
import './wasm_exec.js';

const scope = /** @type {any} */ (globalThis);
const go = new scope.Go();
const ready = WebAssembly.instantiateStreaming(fetch('/app/grinder.wasm'), go.importObject).then(({instance}) => {
  go.run(instance); // returns once the program waits for calls
});

scope.onmessage = (/** @type {MessageEvent} */ {data}) => ready.then(() => scope.compute(data.job, data.args))
    .catch(() => null).then((result) => scope.postMessage(result));
