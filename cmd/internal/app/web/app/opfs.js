// The file system that Go's package os expects in globalThis.fs, on a Volume.
import {clean, directory, Errno, fail, parent, Volume, writeAll} from './volume.js';

const flags = {O_WRONLY: 1, O_RDWR: 2, O_CREAT: 64, O_EXCL: 128, O_TRUNC: 512, O_APPEND: 1024, O_DIRECTORY: 65536};

/**
 * Returns the system calls, with the arguments of Node's fs. Each returns a value or a promise.
 * @param {Volume} v
 * @returns {Record<string, (...args: any[]) => unknown>}
 */
function callsOf(v) {
  /** @type {(path: string, mode: number) => number} */
  const openExisting = (path, mode) => {
    const inode = v.find(path);
    if (inode !== directory && mode & flags.O_DIRECTORY) fail('ENOTDIR');
    if (mode & flags.O_TRUNC) v.contents(inode).truncate(0);
    v.descriptors.set(v.nextDescriptor, {inode, at: 0, append: Boolean(mode & flags.O_APPEND)});
    return v.nextDescriptor++;
  };
  /** @type {(path: string) => unknown} */
  const stat = (path) => {
    const describe = () => v.describe(v.find(path));
    return v.sizes.has(v.find(path)) ? describe() : v.withHandle(path, describe);
  };
  return {
    open(path, mode) {
      const create = mode & flags.O_CREAT && (mode & flags.O_EXCL || !(clean(path) in v.table.names));
      const open = () => openExisting(path, mode);
      return create ? v.create(path, open) : v.withHandle(path, open);
    },
    close(fd) {
      const {inode} = v.descriptor(fd);
      v.descriptors.delete(fd);
      return v.collect(inode);
    },
    read(fd, bytes, offset, length, at) {
      const d = v.descriptor(fd);
      const n = v.contents(d.inode).read(bytes.subarray(offset, offset + length), {at: at === null ? d.at : at});
      if (at === null) d.at += n;
      return n;
    },
    write(fd, bytes, offset, length, at) {
      const d = v.descriptor(fd);
      const file = v.contents(d.inode);
      v.modified.set(d.inode, Date.now());
      if (d.append) d.at = file.getSize();
      writeAll(file, bytes.subarray(offset, offset + length), at === null ? d.at : at);
      if (at === null) d.at += length;
      return length;
    },
    fsync(fd) {
      const {inode} = v.descriptor(fd);
      if (inode !== directory) v.contents(inode).flush();
    },
    ftruncate: (fd, size) => v.contents(v.descriptor(fd).inode).truncate(size),
    truncate: (path, size) => v.withHandle(path, () => v.contents(v.find(path)).truncate(size)),
    fstat: (fd) => v.describe(v.descriptor(fd).inode),
    stat,
    lstat: stat,
    readdir: (path) => v.children(path).map((name) => name.slice(name.lastIndexOf('/') + 1)),
    mkdir: (path) => v.add(path, directory),
    link: (from, to) => v.add(to, v.find(from) || fail('EPERM')),
    rmdir(path) {
      if (v.children(path).length > 0) fail('ENOTEMPTY');
      v.commit((names) => delete names[clean(path)]);
    },
    unlink(path) {
      const inode = v.find(path) || fail('EISDIR');
      v.commit((names) => delete names[clean(path)]);
      return v.collect(inode);
    },
    rename(fromPath, toPath) {
      const [from, to] = [clean(fromPath), clean(toPath)];
      v.find(from);
      v.children(parent(to));
      const replaced = v.table.names[to];
      if (replaced === directory) fail('EEXIST');
      v.commit((names) => Object.entries(names).forEach(([name, inode]) => {
        if (name !== from && !name.startsWith(from + '/')) return;
        delete names[name];
        names[to + name.slice(from.length)] = inode;
      }));
      return v.collect(replaced);
    },
    readlink: () => fail('EINVAL'),
    symlink: () => fail('ENOSYS'),
    ...Object.fromEntries(['chmod', 'fchmod', 'chown', 'fchown', 'lchown', 'utimes'].map((name) => [name, () => {}])),
  };
}

/**
 * Go panics on an error code that it does not know.
 * @param {any} error
 */
function codeOf(error) {
  if (error instanceof Errno) return error.message;
  // WebKit throws InvalidStateError if the disk is full.
  return ['QuotaExceededError', 'InvalidStateError'].includes(error.name) ? 'ENOSPC' : 'EIO';
}

/**
 * Reports whether the browser has closed a handle. Unlike a full disk, that also fails getSize.
 * @param {Volume} v
 */
function isClosed(v) {
  try {
    [...v.slots, ...v.handles.values()].forEach((handle) => handle.getSize());
    return false;
  } catch (error) {
    return /** @type {Error} */ (error).name === 'InvalidStateError';
  }
}

/**
 * Opens the file system in root. Only one worker at a time may do so.
 * @param {PrivateDirectory} root
 * @param {object} host
 * @param {(text: string) => void} host.log gets standard output and error
 * @param {() => Promise<void> | undefined} host.pause returns a promise if a result should wait for the event loop
 * @param {(used: Uint8Array) => void} host.release gets the array of each finished read and write
 * @param {() => void} host.closed is called in place of a result, which Go would take for damage, if the browser has
 *   closed the files
 */
export async function mount(root, host) {
  const volume = new Volume(root);
  await volume.load();
  const calls = callsOf(volume);
  const {write} = calls;
  /** @type {(fd: number, bytes: Uint8Array) => number} */
  const writeSync = (fd, bytes) => {
    host.log(new TextDecoder().decode(bytes));
    return bytes.length;
  };
  calls.write = (fd, ...rest) => fd < 3 ? writeSync(fd, rest[0]) : write(fd, ...rest);
  /** @type {Record<string, any>} */
  const fs = {constants: flags, writeSync};
  for (const [name, call] of Object.entries(calls)) {
    fs[name] = (/** @type {any[]} */ ...args) => {
      const done = args.pop();
      let result;
      try {
        result = call(...args);
      } catch (error) {
        result = Promise.reject(error);
      }
      // An immediate callback saves Go a round through its scheduler.
      const waiting = result instanceof Promise ? result : host.pause();
      const finish = (/** @type {unknown} */ value) => {
        done(null, value);
        // Go has copied what it reads by the time that it returns to the event loop.
        if (name === 'read' || name === 'write') queueMicrotask(() => host.release(args[1]));
      };
      if (!waiting) return finish(result);
      const value = result;
      waiting.then(() => value).then(finish, (error) =>
        !(error instanceof Errno) && isClosed(volume) ? host.closed() : done({code: codeOf(error)}));
    };
  }
  return fs;
}
