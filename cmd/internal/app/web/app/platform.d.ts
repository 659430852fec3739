// Parts of the platform that the type checker's library lacks.
interface SyncHandle {
  read(into: Uint8Array, options: {at: number}): number;
  write(from: Uint8Array, options: {at: number}): number;
  getSize(): number;
  truncate(size: number): void;
  flush(): void;
  close(): void;
}

interface PrivateDirectory {
  keys(): AsyncIterable<string>;
  getFileHandle(name: string, options: {create: boolean}): Promise<{
    createSyncAccessHandle(): Promise<SyncHandle>;
    getFile(): Promise<{lastModified: number}>;
  }>;
  removeEntry(name: string): Promise<void>;
}

// The build defines these for the service worker.
declare const messages: typeof import('../static/messages.js').messages;
declare const release: {
  version: string;
  files: Record<string, {sha256: string; size: number; headers: Record<string, string>}>;
};
