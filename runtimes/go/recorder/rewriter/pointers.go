// Installs ../reflect/pointers.go, which hides the recorder's pointer types from the scheduler.

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// withoutStalls configures the shim so that the first turn does not end at a lock.
const withoutStalls = "0 0 0 1000000000000 1"

// patchReflect adds the changed files of package reflect.
func (p *program) patchReflect(files map[string][]byte, command *goCommand, dir string) error {
	if !p.applyPatches(files, command, "reflect") {
		return errors.New("the recorder does not support this version of Go's package reflect")
	}
	return p.addToStandardPackage(files, filepath.Join(dir, "reflect"), "reflect")
}

// listPointees builds the original program so that it lists its types, and exits before main.
func (c goCommand) listPointees(files map[string][]byte) ([]string, error) {
	dir, err := os.MkdirTemp("", "squall-recorder-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	c.flags = append(append([]string{}, c.flags...), "-ldflags=-w -X reflect.squallListsTypes=1")
	if err := c.build(files, filepath.Join(dir, "lister")); err != nil {
		return nil, err
	}
	lister := exec.Command(filepath.Join(dir, "lister"))
	lister.Dir, lister.Env = dir, []string{"SQUALL_SHIM=" + withoutStalls}
	if c.isServer() {
		own, channel, err := openChannel("0 0 ok " + withoutStalls + "\n")
		if err != nil {
			return nil, err
		}
		defer own.Close()
		defer channel.Close()
		lister.Stdin, lister.Env = channel, []string{"SQUALL_PARTS=service"}
	}
	output, err := lister.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot list the program's types: %w", err)
	}

	pointees := []string{}
	for _, line := range strings.Split(string(output), "\n") {
		if kind, name, _ := strings.Cut(line, " "); kind == "pointee" {
			pointees = append(pointees, name)
		}
	}
	return pointees, nil
}

// openChannel returns both ends of a server's channel, which has the response to its first call.
func openChannel(response string) (own, servers *os.File, err error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	own, servers = os.NewFile(uintptr(ends[0]), "own"), os.NewFile(uintptr(ends[1]), "channel")
	if _, err = own.WriteString(response); err == nil {
		err = syscall.Shutdown(ends[0], syscall.SHUT_WR)
	}
	return own, servers, err
}
