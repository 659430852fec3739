// Package platforms runs the programs for other systems on Linux: those for Windows under Wine, and those for ARM
// under qemu. Each test builds what it needs, and runs in a network namespace of its own. They need root and the flag
// -emulate; ".ci/long cross" installs the emulators and passes it.
//
// Wine lacks several things that Windows has, so the programs differ from a release: TCP on loopback replaces Unix
// sockets, UDP sockets lack one option, and SQLite and os.RemoveAll use their fallbacks for older systems. Without
// PowerShell, nothing here covers shortcuts, the handler of links, notifications or the ringtone.
package platforms
