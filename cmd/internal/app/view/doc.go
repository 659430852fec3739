// Package view formats messages, conversations, contacts, groups, devices and events for people. Commands and
// chat both use it. It reads only names from the client.
//
// Package sessionapi defines the output for programs.
package view
