package attachments

import (
	"errors"
	"os"
	"path/filepath"
	"sort"
	"sync"
	"syscall/js"

	"github.com/starling-swarm/starling/client/internal/core"
)

// Chromium claims 10 GiB more than is in use, whatever its quota. Only growing a file, which writes nothing, tells
// whether there is room. The probe is small, because private windows keep their files in memory.
const (
	probeSize = 64 << 20
	probeStep = 1 << 20
)

var probing sync.Mutex

// diskSpace returns how many bytes of the origin's quota are unused, and the quota.
func diskSpace(string) (free, total int64, err error) {
	free, total, err = estimate()
	if err != nil {
		return 0, 0, err
	}
	if granted := probe(); granted < min(free, probeSize) {
		return granted, total - free + granted, nil
	}
	return free, total, nil
}

// probe returns the size, up to probeSize, to which a file can grow.
func probe() int64 {
	probing.Lock()
	defer probing.Unlock()
	fits := func(size int64) bool {
		f, err := os.OpenFile(filepath.Join(os.TempDir(), "probe"), os.O_RDWR|os.O_CREATE, 0o600)
		if err == nil {
			err = errors.Join(f.Truncate(size), f.Truncate(0), f.Close())
		}
		return !core.IsDiskFull(err)
	}
	if fits(probeSize) {
		return probeSize
	}
	return probeStep * int64(sort.Search(probeSize/probeStep, func(steps int) bool {
		return !fits(int64(steps+1) * probeStep)
	}))
}

// estimate returns what the browser says about the origin's quota.
func estimate() (free, total int64, err error) {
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
	result := <-settled
	if result.Type() != js.TypeObject { // a rejection
		return 0, 0, errors.ErrUnsupported
	}
	quota, usage := result.Get("quota"), result.Get("usage")
	if quota.Type() != js.TypeNumber || usage.Type() != js.TypeNumber {
		return 0, 0, errors.ErrUnsupported
	}
	return int64(quota.Float() - usage.Float()), int64(quota.Float()), nil
}
