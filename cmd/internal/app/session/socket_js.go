package session

const maxSocketPath = 0 // a browser has no sockets
