// Command grinder does the web app's long computations in a worker of their own; see client/internal/grind. It is a
// separate program so that it starts quickly and its memory is freed with the worker.
package main

import (
	"syscall/js"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/scrypt"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

func main() {
	js.Global().Set("compute", js.FuncOf(func(_ js.Value, args []js.Value) any {
		result := compute(args[0].String(), args[1])
		array := js.Global().Get("Uint8Array").New(len(result))
		js.CopyBytesToJS(array, result)
		return array
	}))
	select {}
}

func compute(job string, args js.Value) []byte {
	bytes := func(i int) []byte {
		b := make([]byte, args.Index(i).Length())
		js.CopyBytesToGo(b, args.Index(i))
		return b
	}
	number := func(i int) int { return args.Index(i).Int() }
	switch job {
	case "scrypt":
		key, _ := scrypt.Key(bytes(0), bytes(1), number(2), number(3), number(4), number(5)) // nil for invalid parameters
		return key
	case "argon2":
		return argon2.IDKey(bytes(0), bytes(1), uint32(number(2)), uint32(number(3)), uint8(number(4)), uint32(number(5)))
	}
	return envelope.SolveStamp(ident.MailboxID(bytes(0)), envelope.Hash(bytes(1)), unixms.Time(number(2)),
		uint8(number(3)))
}
