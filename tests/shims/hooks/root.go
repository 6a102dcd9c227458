//go:build go1.24

// Adds files that are written through os.Root to the node in syncs.go.
package main

import "os"

func init() {
	writeThroughRoot = func() {
		root, _ := os.OpenRoot(".")
		file, _ := root.Create("3-root")
		file.WriteString("abc")
		file.Sync()
		file.WriteString("def")

		file, _ = root.OpenFile("0-root", os.O_WRONLY|os.O_CREATE, 0o600)
		file.WriteString("abc")
	}
}
