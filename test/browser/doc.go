// Package browser tests the graphical client in headless Chromium, against the real sessionctl and a cluster
// in the test's process. Tests find controls by role and accessible name, as a user would. A console error,
// or a request to another origin, fails a test. Without Chromium the tests are skipped.
//
// To look at every screen in each size and theme:
//
//	STARLING_LONG=1 go test ./test/browser -shots DIR
//
// TestEveryScreenIsAccessibleTranslatedAndFits does that in several languages, and audits each screen.
// TestClubIsAccessibleTranslatedAndFits continues that tour in a group of 400.
//
// The files web_*.go test the web app, mostly on a phone's screen. With -web, the others open their
// pages in the web app too, as a linked device where commands act for the same user. They skip only the desktop's
// calls, link previews, the launcher and the local server.
package browser
