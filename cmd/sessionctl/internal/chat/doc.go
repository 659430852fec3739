// Package chat is the terminal user interface: a list of conversations, one open thread, and a composer.
//
// Model holds the state and draws frames. Anything slow runs as a bubbletea command, whose result returns as
// a message. Model reaches the account only through the Service interface, so tests need no cluster. Run
// connects it to a terminal and to the service's events.
//
// The store is the source of truth. After an event, the visible parts are read again. A thread holds only a
// window of messages, however long the conversation is.
//
// Message text is drawn to the right of a gutter that only the program writes to, so it cannot imitate a
// name, a status or a notice.
package chat
