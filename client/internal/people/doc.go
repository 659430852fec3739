// Package people stores the state of other accounts: their certificates, day keys and names, and whether they
// are approved, blocked or contested.
//
// It fetches and verifies an account's public records, and caches decoded persons under its own lock; a
// failed transaction clears the cache. It owns the rows of peers, their events and pending certificate
// refreshes. A Person must not be used after its transaction.
package people
