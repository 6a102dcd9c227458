"""Receives syslog over UDP and TCP. Syslog has no acknowledgments, so messages can be lost."""

import asyncio
import re
from typing import Any, Optional

from archive import Unavailable
from store import Store
from syslog_message import parse_message

MESSAGE_BYTES_MAX = 64 * 1024  # A longer message closes its connection.
CONNECTIONS_MAX = 256  # Further ones are closed at once.
PENDING_BYTES_MAX = 256 * 1024  # This much is stored without waiting for the timer.
FLUSH_DELAY_S = 0.1  # The messages of this period share one sync.
OCTET_COUNT = re.compile(rb"([1-9][0-9]{0,8}) (?=<)")


def find_frame(buffer: bytes, at: int) -> Optional[tuple[int, int]]:
    """Returns the bounds of the next message, which may not have arrived in full.

    RFC 6587 has two framings: a length before each message, or a newline after it.
    """
    if match := OCTET_COUNT.match(buffer, at):
        return match.end(), match.end() + int(match[1])
    newline = buffer.find(b"\n", at)
    return None if newline < 0 else (at, newline + 1)


class SyslogServer(asyncio.DatagramProtocol):
    def __init__(self, store: Store) -> None:
        self.store = store
        self.pending: dict[str, list[tuple[int, str]]] = {}
        self.pending_bytes = 0
        self.connections = 0

    async def listen(self, host: str, port: int) -> None:
        await asyncio.get_running_loop().create_datagram_endpoint(lambda: self, (host, port))
        await asyncio.start_server(self.serve, host, port)

    def datagram_received(self, data: bytes, address: Any) -> None:
        self.receive(data, address[0])

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        try:
            if self.connections <= CONNECTIONS_MAX:
                await self.read_frames(reader, writer.get_extra_info("peername")[0])
        except ConnectionError:
            pass
        finally:
            self.connections -= 1
            writer.close()

    async def read_frames(self, reader: asyncio.StreamReader, sender: str) -> None:
        buffer = b""
        while chunk := await reader.read(MESSAGE_BYTES_MAX):
            buffer, at = buffer + chunk, 0
            while (frame := find_frame(buffer, at)) and frame[1] <= len(buffer):
                if frame[1] - at > MESSAGE_BYTES_MAX:
                    break
                self.receive(buffer[frame[0] : frame[1]], sender)
                at = frame[1]
            buffer = buffer[at:]
            if len(buffer) > MESSAGE_BYTES_MAX:
                print(f"syslog message from {sender} exceeds {MESSAGE_BYTES_MAX} bytes", flush=True)
                return

    def receive(self, data: bytes, sender: str) -> None:
        host, time, text = parse_message(data, sender)
        if not text:
            return
        if not self.pending:
            asyncio.get_running_loop().call_later(FLUSH_DELAY_S, self.flush)
        self.pending.setdefault(host, []).append((time, text))
        self.pending_bytes += len(data)
        if self.pending_bytes >= PENDING_BYTES_MAX:
            self.flush()

    def flush(self) -> None:
        pending, self.pending, self.pending_bytes = self.pending, {}, 0
        try:
            for host, lines in pending.items():
                self.store.append(host, lines, None)
        except Unavailable as error:
            print(f"dropped syslog messages: {error}", flush=True)
        self.store.sync()
