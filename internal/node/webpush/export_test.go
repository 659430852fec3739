package webpush

// Encrypt is for the test vector of RFC 8291.
var Encrypt = encrypt
