"""Runs a command in a terminal of 80x24, and prints what it wrote there.

in_terminal.py PROMPT KEYS COMMAND...: once the output contains PROMPT, types KEYS.
"""

import contextlib
import fcntl
import os
import pty
import struct
import sys
import termios

prompt, keys, *command = sys.argv[1:]
child, terminal = pty.fork()
if child == 0:
    fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("4H", 24, 80, 0, 0))
    os.execv(command[0], command)
output = b""
# Linux reports the end of the output as an error.
with contextlib.suppress(OSError):
    while chunk := os.read(terminal, 1 << 16):
        output += chunk
        if keys and prompt.encode() in output:
            os.write(terminal, keys.encode())
            keys = ""
sys.stdout.buffer.write(output.replace(b"\r\n", b"\n"))
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
