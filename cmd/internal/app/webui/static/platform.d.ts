// Parts of the web platform that TypeScript 4.8 does not know.

interface HTMLElement {
  togglePopover(force: boolean): boolean;
}

interface WakeLockSentinel {
  released: boolean;
  release(): Promise<void>;
}

interface Navigator {
  wakeLock?: {request(type: 'screen'): Promise<WakeLockSentinel>};
  userActivation?: {hasBeenActive: boolean};
}

interface Window {
  trustedTypes?: {
    createPolicy(name: string, rules: {createHTML(html: string): string}): {createHTML(html: string): string};
  };
}
