// How the page reaches the client: over HTTP, unless the web app has put its worker in that place.

export const transport = {
  /** Returns a new connection for requests and updates. */
  socket: () => new WebSocket(`ws://${location.host}/socket`),
  /** Returns a new request for an upload. */
  upload: () => new XMLHttpRequest(),
  /** @returns {NotificationPermission} */
  permission: () => 'Notification' in window ? Notification.permission : 'denied',
  /**
   * Stores files that the client does not have yet, so that they outlast the page. Only the web app does.
   * @type {(unsent: import('./upload.js').Unsent) => Promise<void>}
   */
  keep: async () => {},
  /** @type {(id: string) => Promise<void>} undoes keep */
  drop: async () => {},
  /**
   * Shows a notification.
   * @param {string} title
   * @param {NotificationOptions} options
   * @param {() => void} clicked
   * @returns {() => void} removes it
   */
  notify(title, options, clicked) {
    const notification = new Notification(title, options);
    notification.onclick = () => {
      focus();
      clicked();
      notification.close();
    };
    return () => notification.close();
  },
};
