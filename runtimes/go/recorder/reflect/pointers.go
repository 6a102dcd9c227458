// Added to package reflect, for recorded builds under the shim.
//
// If a binary lacks the type *T, ptrTo makes it, with locks and maps that draw from the scheduler's
// generator. The recorder takes the addresses of variables, and so adds such types to the binary.
// For those, ptrTo must draw as it did in the original one.

package reflect

import (
	"internal/abi"
	"runtime"
	"unsafe"
)

var (
	// squallListsTypes is set by the linker, in a build of the original program.
	squallListsTypes string
	// SquallPointees has the unnamed types to which the original program has a pointer type.
	SquallPointees map[string]bool
)

func init() {
	if squallListsTypes == "" {
		return
	}
	for _, typ := range squallCompiledTypes() {
		if typ.Kind() == abi.Pointer && !typ.Elem().HasName() {
			runtime.SquallWriteNow([]byte("pointee " + stringFor(typ.Elem()) + "\n"))
		}
	}
	runtime.SquallEscape("") // exits at the end of the input
}

// squallAddedPointerTo returns the type *t if only the recorded binary has it, and otherwise nil.
func squallAddedPointerTo(t *rtype) *abi.Type {
	if SquallPointees == nil || t.t.HasName() || SquallPointees[t.String()] {
		return nil
	}
	name := "*" + t.String()
	for _, pointer := range typesByString(name) {
		if pointer.Elem() != &t.t {
			continue
		}
		if _, isCached := ptrMap.Load(t); !isCached {
			resolveReflectName(newName(name, "", false, false))
			ptrMap.LoadOrStore(t, (*ptrType)(unsafe.Pointer(pointer)))
		}
		return pointer
	}
	return nil
}
