//go:build !go1.27

// Added to package reflect: lists the types that the linker has kept.

package reflect

import "internal/abi"

func squallCompiledTypes() (types []*abi.Type) {
	sections, offsets := typelinks()
	for _, offset := range offsets[0] {
		types = append(types, rtypeOff(sections[0], offset))
	}
	return types
}
