package fault

import "errors"

// ErrBusy is in the chain of an Unavailable error if the cluster answers, but is slow from load.
var ErrBusy = errors.New("the cluster is busy")

// ErrMailboxUnavailable is in the chain of an Unavailable error if the cluster answers, but no majority of a mailbox's
// replicas serves.
var ErrMailboxUnavailable = errors.New("mailbox is unavailable")
