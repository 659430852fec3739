package fault

import "errors"

// ErrBusy is in the chain of an Unavailable error if the cluster answers, but is slow from load.
var ErrBusy = errors.New("the cluster is busy")
