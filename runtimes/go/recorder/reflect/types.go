//go:build go1.27

// Added to package reflect: lists the types that the linker has kept.

package reflect

import "internal/abi"

func squallCompiledTypes() []*abi.Type {
	types, _ := compiledTypelinks()
	return types
}
