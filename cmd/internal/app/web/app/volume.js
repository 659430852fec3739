// Files and their names in the origin's private file system (OPFS).
//
// Contents are in files named by number. Names are in one table, so that a rename is atomic without move(), which
// Safari lacks. The table is written to two files in turn, and a crash leaves at least one of them whole.

/**
 * @typedef {{version: number, next: number, names: Record<string, number>}} Table names maps paths to numbers
 * @typedef {{inode: number, at: number, append: boolean}} Descriptor
 */

export const directory = 0; // in place of a file's number
const slotNames = ['names-0', 'names-1'];
// Slots are padded, so that files can be renamed and removed when the quota is exhausted.
const slotBytes = 16 << 10;

export class Errno extends Error {}

/**
 * @param {string} code
 * @returns {never}
 */
export function fail(code) {
  throw new Errno(code);
}

/**
 * FNV-1a, which detects a torn write.
 * @param {string} text
 */
const checksum = (text) => [...text].reduce((h, c) => Math.imul(h ^ c.charCodeAt(0), 16777619) >>> 0, 2166136261);

/** @param {string} path */
export const clean = (path) => '/' + path.split('/').filter((part) => part && part !== '.').join('/');

/** @param {string} path */
export const parent = (path) => path.slice(0, path.lastIndexOf('/')) || '/';

/**
 * @param {SyncHandle} handle
 * @param {Uint8Array} bytes
 * @param {number} at
 */
export function writeAll(handle, bytes, at) {
  if (handle.write(bytes, {at}) !== bytes.length) fail('ENOSPC'); // some browsers do not throw
}

/**
 * @param {SyncHandle} slot
 * @returns {Table | null}
 */
function readTable(slot) {
  const bytes = new Uint8Array(slot.getSize());
  slot.read(bytes, {at: 0});
  const [sum, text = ''] = new TextDecoder().decode(bytes).split('\n');
  return String(checksum(text)) === sum ? JSON.parse(text) : null;
}

export class Volume {
  /** @param {PrivateDirectory} root */
  constructor(root) {
    this.root = root;
    /** @type {Table} */
    this.table = {version: 0, next: 1, names: {'/': directory, '/tmp': directory}};
    /** @type {SyncHandle[]} the first is never the only one with the current table */
    this.slots = [];
    /** @type {Map<number, SyncHandle>} of the files in use only: a profile can have thousands */
    this.handles = new Map();
    /** @type {Map<number, Promise<unknown>>} the handles that are being acquired */
    this.acquiring = new Map();
    /** @type {Map<number, number>} of the files whose handles were closed */
    this.sizes = new Map();
    /** @type {Map<number, number>} when files were last written, in Unix milliseconds */
    this.modified = new Map();
    /** @type {Map<number, Descriptor>} */
    this.descriptors = new Map();
    this.nextDescriptor = 3;
  }

  /**
   * @param {string | number} name
   * @param {{create: boolean}} options
   */
  async acquire(name, options) {
    const file = await this.root.getFileHandle(String(name), options);
    for (let attempt = 0; ; attempt++) {
      try {
        return await file.createSyncAccessHandle();
      } catch (error) {
        // A worker that has ended can release its lock before its files.
        const busy = ['NoModificationAllowedError', 'InvalidStateError'].includes(/** @type {Error} */ (error).name);
        if (!busy || attempt === 600) throw error;
        await new Promise((resolve) => setTimeout(resolve, 100));
      }
    }
  }

  /**
   * Acquires the handle of a stored file.
   * @param {number} inode
   */
  async attach(inode) {
    if (!this.modified.has(inode)) {
      const file = await this.root.getFileHandle(String(inode), {create: false});
      // It fails while a worker that has ended still holds the file.
      this.modified.set(inode, await file.getFile().then((f) => f.lastModified, () => Date.now()));
    }
    this.handles.set(inode, await this.acquire(inode, {create: false}));
  }

  async load() {
    const stored = [];
    for await (const name of this.root.keys()) {
      if (/^\d+$/.test(name)) stored.push(Number(name));
    }
    for (const name of slotNames) this.slots.push(await this.acquire(name, {create: true}));
    const [first, second] = this.slots.map(readTable);
    if (first && (!second || first.version > second.version)) {
      this.table = first;
      this.slots.reverse();
    } else if (second) {
      this.table = second;
    } else if (stored.length > 0) {
      throw new Error('the list of stored files is damaged');
    }
    const named = new Set(Object.values(this.table.names));
    for (const inode of stored) {
      if (!named.has(inode)) await this.root.removeEntry(String(inode)); // left by a crash
    }
  }

  /**
   * Changes the names durably, or not at all.
   * @param {(names: Record<string, number>) => void} change
   */
  commit(change) {
    const table = {...this.table, version: this.table.version + 1, names: {...this.table.names}};
    change(table.names);
    const text = JSON.stringify(table);
    const bytes = new TextEncoder().encode(`${checksum(text)}\n${text}\n`.padEnd(slotBytes));
    /** @param {SyncHandle} slot */
    const save = (slot) => {
      writeAll(slot, bytes, 0);
      slot.flush();
    };
    save(this.slots[0]);
    this.table = table;
    try {
      save(this.slots[1]);
    } catch (error) {
      this.slots.reverse(); // the change stands, on one copy
    }
  }

  /** @param {string} path */
  find(path) {
    const inode = this.table.names[clean(path)];
    return inode === undefined ? fail('ENOENT') : inode;
  }

  /** @param {string} path */
  children(path) {
    if (this.find(path) !== directory) fail('ENOTDIR');
    return Object.keys(this.table.names).filter((name) => name !== '/' && parent(name) === clean(path));
  }

  /**
   * @param {string} path
   * @param {number} inode
   */
  add(path, inode) {
    if (clean(path) in this.table.names) fail('EEXIST');
    if (this.find(parent(clean(path))) !== directory) fail('ENOTDIR');
    this.commit((names) => names[clean(path)] = inode);
  }

  /**
   * Calls use while the file at path has a handle, and returns its result or a promise of it.
   * @param {string} path
   * @param {() => unknown} use
   * @returns {unknown}
   */
  withHandle(path, use) {
    const inode = this.find(path);
    if (inode === directory || this.handles.has(inode)) return use();
    const acquired = this.acquiring.get(inode) || this.attach(inode).finally(() => this.acquiring.delete(inode));
    this.acquiring.set(inode, acquired);
    // By then, path may name another file.
    return acquired.then(() => this.withHandle(path, use)).finally(() => this.collect(inode));
  }

  /**
   * Is withHandle for a new file.
   * @param {string} path
   * @param {() => unknown} use
   */
  async create(path, use) {
    if (this.table.version === 0) this.commit(() => {}); // files without a table would look like damage
    const inode = this.table.next++;
    this.handles.set(inode, await this.acquire(inode, {create: true}));
    try {
      this.add(path, inode);
      return use();
    } finally {
      await this.collect(inode);
    }
  }

  /**
   * Closes the handle of a file that has no descriptor, and deletes the file if it has no name either.
   * @param {number | undefined} inode
   */
  collect(inode) {
    if (!inode || this.acquiring.has(inode)) return undefined;
    if ([...this.descriptors.values()].some((d) => d.inode === inode)) return undefined;
    const handle = this.handles.get(inode);
    this.handles.delete(inode);
    if (handle) {
      this.sizes.set(inode, handle.getSize());
      handle.close();
    }
    if (Object.values(this.table.names).includes(inode)) return undefined;
    this.sizes.delete(inode);
    this.modified.delete(inode);
    return this.root.removeEntry(String(inode)).catch(() => {}); // the next start tries again
  }

  /** @param {number} inode */
  contents(inode) {
    return this.handles.get(inode) || fail(inode === directory ? 'EISDIR' : 'EIO');
  }

  /** @param {number} fd */
  descriptor(fd) {
    return this.descriptors.get(fd) || fail('EBADF');
  }

  /** @param {number} inode */
  describe(inode) {
    const isDirectory = inode === directory;
    const handle = this.handles.get(inode);
    return {dev: 0, ino: inode, mode: isDirectory ? 0o40700 : 0o100600, nlink: 1, uid: 0, gid: 0, rdev: 0,
      size: handle ? handle.getSize() : this.sizes.get(inode) || 0, blksize: 4096, blocks: 0, atimeMs: 0,
      mtimeMs: this.modified.get(inode) || Date.now(), ctimeMs: 0, isDirectory: () => isDirectory};
  }
}
