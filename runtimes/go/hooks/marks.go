// Added to package syscall: marks the place of each checkpoint among the program's messages, and in
// the log of syncs. checkpoints.rs and sync_log.rs describe the formats.

package syscall

const squallMark = `{"src":"","dest":"timer","body":{"type":"checkpoint"}}` + "\n"

// SquallBeforeSync makes a checkpoint, if that is marked. A power loss can interrupt a sync too.
var SquallBeforeSync func()

// SquallMarksCheckpoints reports whether squall has asked for marks.
func SquallMarksCheckpoints() bool {
	return squallVariable("SQUALL_CHECKPOINT_MARKS=") != ""
}

// SquallCopiesAfterOutput reports whether each message needs a checkpoint. Without a shim, any
// output may end the turn, after which squall removes the copies.
func SquallCopiesAfterOutput() bool {
	return squallVariable("SQUALL_NATIVE_WRITES=") != "" && squallVariable("SQUALL_SHIM=") != ""
}

// SquallMark announces a checkpoint, whose entries have the given records.
func SquallMark(names string) {
	if path := squallVariable("SQUALL_SYNC_LOG="); path != "" {
		if log, err := Open(path, O_WRONLY|O_APPEND|O_CLOEXEC, 0); err == nil {
			_, _ = Write(log, []byte("checkpoint 0 0\n"+names))
			_ = Close(log)
		}
	}
	squallSend(squallMark)
}

// SquallName returns the record about one entry of the data directory.
func SquallName(data, path string) string {
	var status Stat_t
	if Stat(path, &status) != nil {
		return ""
	}
	return "name " + SquallDecimal(status.Ino) + " 0 ." + path[len(data):] + "\n"
}

// SquallDecimal formats a number. Neither this package nor os can import strconv.
func SquallDecimal(number uint64) string {
	digit := string(rune('0' + number%10))
	if number < 10 {
		return digit
	}
	return SquallDecimal(number/10) + digit
}

func squallSend(line string) {
	_, _ = Write(1, []byte(line))
}

func squallVariable(prefix string) string {
	for _, entry := range envs {
		if len(entry) > len(prefix) && entry[:len(prefix)] == prefix {
			return entry[len(prefix):]
		}
	}
	return ""
}
