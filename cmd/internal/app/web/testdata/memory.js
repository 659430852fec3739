// A private file system in memory, for tests. It can lose power, and run out of space.

/** @typedef {{data: Uint8Array, size: number, flushed: Uint8Array | null}} MemoryFile */

export class MemoryDirectory {
  constructor(keepsFlushed = true) {
    /** @type {Map<string, MemoryFile>} */
    this.files = new Map();
    this.keepsFlushed = keepsFlushed;
    /** The number of changes after which the power fails. The last write is torn. */
    this.steps = Infinity;
    this.full = false;
    /** The time of the last change that all files report. */
    this.lastModified = Date.now();
    /** @type {Set<MemoryFile>} the files that have a handle */
    this.locked = new Set();
  }

  /** @param {number} steps */
  failAfter(steps) {
    this.steps = steps;
  }

  step() {
    if (this.steps-- <= 0) throw new Error('no power');
  }

  /**
   * Returns the directory as it is after a crash.
   * @param {boolean} unflushed whether data that was not flushed survives
   */
  reopen(unflushed) {
    const next = new MemoryDirectory();
    this.files.forEach((file, name) => {
      const data = (unflushed ? file.data.subarray(0, file.size) : file.flushed || new Uint8Array()).slice();
      next.files.set(name, {data, size: data.length, flushed: data.slice()});
    });
    return next;
  }

  /** @returns {any} */
  keys() {
    return [...this.files.keys()];
  }

  /** @param {string} name */
  async removeEntry(name) {
    this.step();
    this.files.delete(name);
  }

  /** @param {string} name */
  async getFileHandle(name) {
    const file = this.files.get(name) || {data: new Uint8Array(), size: 0, flushed: null};
    if (!this.files.has(name)) this.step();
    this.files.set(name, file);
    return {createSyncAccessHandle: async () => this.handleOf(file), getFile: async () => this};
  }

  /**
   * @param {MemoryFile} file
   * @returns {SyncHandle}
   */
  handleOf(file) {
    if (this.locked.has(file)) throw new Error('the file already has a handle');
    this.locked.add(file);
    const resize = (/** @type {number} */ size) => {
      if (size > file.size && this.full) throw new DOMException('full', 'QuotaExceededError');
      if (size > file.data.length) {
        const larger = new Uint8Array(2 * size);
        larger.set(file.data);
        file.data = larger;
      }
      file.data.fill(0, size, file.size);
      file.size = size;
    };
    return {
      getSize: () => file.size,
      read(into, {at}) {
        const bytes = file.data.subarray(at, Math.min(file.size, at + into.length));
        into.set(bytes);
        return bytes.length;
      },
      write: (from, {at}) => {
        if (this.steps < 0) this.step();
        resize(Math.max(file.size, at + from.length));
        file.data.set(this.steps === 0 ? from.subarray(0, 20) : from, at);
        this.step();
        return from.length;
      },
      truncate: (size) => {
        this.step();
        resize(size);
      },
      flush: () => {
        this.step();
        if (this.keepsFlushed) file.flushed = file.data.slice(0, file.size);
      },
      close: () => this.locked.delete(file),
    };
  }
}
