// Package webui serves the graphical client to a browser on the same machine.
//
// Keys and messages stay in this process. A page sends actions over one WebSocket. The server keeps each
// tab's view, renders it with html/template from local state, and sends the fragments that changed. The
// scripts in static/ patch them in and do what only a browser can: scrolling, keys, uploads and audio.
//
// To add a screen, write a template that calls methods of page. To add an operation, add it to the table in
// actions.go and name it in a data-do attribute; the element's other data attributes, or its form's fields,
// are the arguments. docs/internals/threat-model/apps.md describes the security measures.
package webui
