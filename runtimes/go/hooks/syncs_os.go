// Added to package os, whose own versions of these functions are renamed: logs their calls.

package os

import (
	"runtime"
	"syscall"
)

// squallOpenKind becomes "untracked" if the module can sync a file without package syscall.
const squallOpenKind = "open"

func OpenFile(name string, flag int, perm FileMode) (*File, error) {
	file, err := squallOpenFile(name, flag, perm)
	if err != nil || !syscall.SquallLogsSyncs() || flag&(O_WRONLY|O_RDWR) == 0 {
		return file, err
	}

	// The node library leaves out its syncs in virtual time.
	const library = "/squall.go"
	_, caller, _, _ := runtime.Caller(1)
	isLibrary := len(caller) >= len(library) && caller[len(caller)-len(library):] == library
	squallRecordOpen(file, flag, isLibrary)
	return file, nil
}

// squallRecordOpen ignores a file that is nil, or only open for reading.
func squallRecordOpen(file *File, flag int, isDurable bool) {
	if file == nil || flag&(O_WRONLY|O_RDWR) == 0 {
		return
	}
	if isDurable || flag&(O_SYNC|syscall.O_DSYNC) != 0 {
		syscall.SquallRecord("synchronous", file.pfd.Sysfd)
	} else {
		syscall.SquallRecord(squallOpenKind, file.pfd.Sysfd)
	}
}

func (f *File) Sync() error {
	if f != nil {
		syscall.SquallRecord("sync", f.pfd.Sysfd)
	}
	return f.squallSync()
}

func (f *File) Truncate(size int64) error {
	err := f.squallTruncate(size)
	if err == nil {
		syscall.SquallRecord(squallOpenKind, f.pfd.Sysfd)
	}
	return err
}
