package grind

import "syscall/js"

// offload passes a job to the host's function grind, and waits for the result. It returns nil if there is no such
// function or the job fails.
func offload(job string, args ...any) []byte {
	grind := js.Global().Get("grind")
	if grind.Type() != js.TypeFunction {
		return nil
	}
	for i, arg := range args {
		if b, ok := arg.([]byte); ok {
			array := js.Global().Get("Uint8Array").New(len(b))
			js.CopyBytesToJS(array, b)
			args[i] = array
		}
	}
	result := make(chan []byte, 1)
	done := js.FuncOf(func(_ js.Value, values []js.Value) any {
		var b []byte
		if values[0].Truthy() {
			b = make([]byte, values[0].Length())
			js.CopyBytesToGo(b, values[0])
		}
		result <- b
		return nil
	})
	defer done.Release()
	grind.Invoke(job, args).Call("then", done)
	return <-result
}

// OneThread reports whether all goroutines share one thread without preemption.
const OneThread = true

// Batch is the most messages to process in one transaction, or between two calls of Yield.
const Batch = 32

// Yield lets the worker handle events, such as the user's requests.
func Yield() {
	yield := js.Global().Get("yieldToOthers")
	if yield.Type() != js.TypeFunction {
		return
	}
	turned := make(chan struct{})
	done := js.FuncOf(func(js.Value, []js.Value) any {
		close(turned)
		return nil
	})
	defer done.Release()
	yield.Invoke().Call("then", done)
	<-turned
}
