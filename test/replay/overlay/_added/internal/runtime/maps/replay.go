package maps

import (
	"internal/abi"
	"unsafe"
)

// replayHash gives all keys that may contain addresses the same hash, so that their order does not depend on the heap.
func replayHash(typ *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr {
	if replayHasAddress(typ.Key) {
		return seed
	}
	return typ.Hasher(key, seed)
}

// replayHasAddress reports whether the hash of a value of type t may depend on an address.
func replayHasAddress(t *abi.Type) bool {
	if !t.Pointers() {
		return false
	}
	switch t.Kind() {
	case abi.String:
		return false
	case abi.Array:
		return replayHasAddress(t.Elem())
	case abi.Struct:
		for _, field := range t.StructType().Fields {
			if replayHasAddress(field.Typ) {
				return true
			}
		}
		return false
	default:
		return true
	}
}
