// Package desktop connects the graphical client to the user's desktop: the launcher and its icon, starting at
// login, the browser's window, notifications and the ringtone.
//
// On Linux and the BSDs it follows the specifications of freedesktop.org. On macOS and Windows it uses the
// system's own programs. All of it compiles everywhere, and selects by runtime.GOOS.
package desktop
