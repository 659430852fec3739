// The server, or the web app's build, makes messages.js from the catalogs; see locale.Script.
export const messages: {
  ids: string[];
  texts: Record<string, (string | Record<string, string> | null)[]>;
};
