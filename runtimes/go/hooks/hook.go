// Added to package os: copies the data directory before each file operation, whenever squall asks
// for that. It uses only system calls, because a shim may switch goroutines at any lock.

package os

import "syscall"

// squallCopiesMax is the limit for one step.
const squallCopiesMax = 32

var squallData, _ = syscall.Getenv("SQUALL_DATA")

var squallCopiesAfterOutput = syscall.SquallCopiesAfterOutput()

func init() {
	if syscall.SquallMarksCheckpoints() {
		syscall.SquallBeforeSync = squallCheckpoint
	}
}

// squallAfterOutput records what a kill right after a message would leave, whoever writes the files.
func squallAfterOutput() {
	if squallCopiesAfterOutput {
		squallCheckpoint()
	}
}

func squallCheckpoint() {
	copies := squallData + ".checkpoints"
	names, err := squallList(copies)
	// After an error, squall ignores the incomplete copy, and the later ones.
	if err == nil && len(names) < squallCopiesMax && squallCopy(squallData, copies+"/partial") == nil {
		number := string(rune('0' + len(names)%10))
		if len(names) >= 10 {
			number = string(rune('0'+len(names)/10)) + number
		}
		if syscall.Rename(copies+"/partial", copies+"/"+number) == nil && syscall.SquallMarksCheckpoints() {
			syscall.SquallMark(squallNames(squallData))
		}
	}
}

// squallNames returns the records about an entry and everything below it.
func squallNames(path string) string {
	records := syscall.SquallName(squallData, path)
	names, _ := squallList(path)
	for _, name := range names {
		records += squallNames(path + "/" + name)
	}
	return records
}

func squallList(path string) (names []string, err error) {
	dir, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer syscall.Close(dir)
	for buffer := make([]byte, 4096); ; {
		count, err := syscall.ReadDirent(dir, buffer)
		if count <= 0 {
			return names, err
		}
		_, _, names = syscall.ParseDirent(buffer[:count], -1, names)
	}
}

func squallCopy(source, target string) error {
	names, err := squallList(source)
	if err == syscall.ENOTDIR {
		return squallCopyFile(source, target)
	} else if err == nil {
		err = syscall.Mkdir(target, 0o700)
	}
	for i := 0; i < len(names) && err == nil; i++ {
		err = squallCopy(source+"/"+names[i], target+"/"+names[i])
	}
	return err
}

func squallCopyFile(source, target string) error {
	from, err := syscall.Open(source, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(from)
	to, err := syscall.Open(target, syscall.O_WRONLY|syscall.O_CREAT|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	defer syscall.Close(to)
	for buffer := make([]byte, 1<<14); ; {
		count, err := syscall.Read(from, buffer)
		if count <= 0 {
			return err
		} else if written, _ := syscall.Write(to, buffer[:count]); written < count {
			return syscall.EIO
		}
	}
}
