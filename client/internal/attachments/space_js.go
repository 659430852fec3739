package attachments

import (
	"errors"
	"syscall/js"
)

// diskSpace returns how many bytes of the origin's quota are unused, and the quota.
func diskSpace(string) (free, total int64, err error) {
	storage := js.Global().Get("navigator")
	if storage.Truthy() {
		storage = storage.Get("storage")
	}
	if !storage.Truthy() || !storage.Get("estimate").Truthy() {
		return 0, 0, errors.ErrUnsupported
	}
	settled := make(chan js.Value, 1)
	settle := js.FuncOf(func(_ js.Value, args []js.Value) any {
		settled <- args[0]
		return nil
	})
	defer settle.Release()
	storage.Call("estimate").Call("then", settle, settle)
	estimate := <-settled
	if estimate.Type() != js.TypeObject { // a rejection
		return 0, 0, errors.ErrUnsupported
	}
	quota, usage := estimate.Get("quota"), estimate.Get("usage")
	if quota.Type() != js.TypeNumber || usage.Type() != js.TypeNumber {
		return 0, 0, errors.ErrUnsupported
	}
	return int64(quota.Float() - usage.Float()), int64(quota.Float()), nil
}
