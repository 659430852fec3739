// Checks the file system with a crash at every step. test/browser runs it.
import {mount} from '../app/opfs.js';
import {MemoryDirectory} from './memory.js';

/** @param {MemoryDirectory} root */
async function open(root) {
  const fs = await mount(root, {log() {}, release() {}, closed() {}, pause: () => undefined});
  /** @type {(name: string, ...args: unknown[]) => Promise<any>} */
  const call = (name, ...args) => new Promise((resolve, reject) => {
    fs[name](...args, (/** @type {unknown} */ error, /** @type {unknown} */ v) => error ? reject(error) : resolve(v));
  });
  return {
    call,
    /**
     * Does what package safefile does.
     * @param {string} path
     * @param {string} text
     */
    async replace(path, text) {
      const fd = await call('open', `${path}.new`, fs.constants.O_CREAT | fs.constants.O_TRUNC, 0);
      await call('write', fd, new TextEncoder().encode(text), 0, text.length, null);
      await call('fsync', fd);
      await call('close', fd);
      await call('rename', `${path}.new`, path);
    },
    /** @param {string} path */
    async read(path) {
      const fd = await call('open', path, 0, 0).catch(() => null);
      if (!fd) return 'none';
      const bytes = new Uint8Array(100);
      const n = await call('read', fd, bytes, 0, bytes.length, 0);
      await call('close', fd);
      return new TextDecoder().decode(bytes.subarray(0, n));
    },
  };
}

/**
 * Replaces a file until the power fails, and checks that it then holds the last text or the next.
 * @param {MemoryDirectory} root
 * @param {number} steps
 * @param {boolean} unflushed
 * @returns {Promise<MemoryDirectory | null>} the directory after the crash; null if the steps were enough
 */
async function crash(root, steps, unflushed) {
  const fs = await open(root);
  let allowed = [await fs.read('/key')];
  root.failAfter(steps);
  try {
    for (const text of [`first ${steps}`, `second ${steps}`]) {
      allowed.push(text);
      await fs.replace('/key', text);
      allowed = [text];
    }
  } catch (error) {
    if (root.steps >= 0) throw new Error(`failed with power: ${JSON.stringify(error)}`);
  }
  const after = root.reopen(unflushed);
  const reopened = await open(after);
  const found = await reopened.read('/key');
  if (!allowed.includes(found)) throw new Error(`crash after ${steps} steps: got ${found}, want one of ${allowed}`);
  const names = (await reopened.call('readdir', '/')).filter((/** @type {string} */ name) => name !== 'tmp');
  if (after.files.size !== 2 + names.length) throw new Error(`crash after ${steps} steps: files without a name remain`);
  return root.steps < 0 ? after : null;
}

/** Checks that only the files in use have handles, also if calls overlap. */
async function checkHandles() {
  const before = new MemoryDirectory();
  const writer = await open(before);
  for (const name of ['a', 'b', 'c']) await writer.replace(`/${name}`, `text ${name}`);
  const root = before.reopen(false);
  root.lastModified = 1000;
  const fs = await open(root);
  const handles = [root.locked.size];
  const [first, second, stat, replaced] = await Promise.all([fs.read('/a'), fs.read('/a'), fs.call('stat', '/a'),
    fs.read('/b'), fs.call('rename', '/c', '/b')]);
  handles.push(root.locked.size);
  const closed = await fs.call('stat', '/a');
  const got = [first, second, stat.size, closed.size, stat.mtimeMs, replaced, handles, root.files.size].join('; ');
  const want = 'text a; text a; 6; 6; 1000; text c; 2,2; 4';
  if (got !== want) throw new Error(`overlapping calls: got ${got}, want ${want}`);
}

/** Returns the number of crashes that it has tried. */
export async function check() {
  await checkHandles();
  let tried = 0;
  for (const unflushed of [false, true]) {
    for (let first = 0, once; (once = await crash(new MemoryDirectory(), first, unflushed)); first++) {
      for (let second = 0; await crash(once.reopen(true), second, unflushed); second++) tried++;
    }
  }
  const root = new MemoryDirectory();
  const fs = await open(root);
  await fs.replace('/key', 'kept');
  root.full = true;
  const refusal = await fs.replace('/key', 'lost').catch((error) => error.code);
  if (refusal !== 'ENOSPC' || await fs.read('/key') !== 'kept') throw new Error(`without space: got ${refusal}`);
  await fs.call('unlink', '/key');
  return tried;
}
