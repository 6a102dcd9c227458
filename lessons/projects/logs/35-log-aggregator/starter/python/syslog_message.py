"""Turns a syslog message (RFC 5424 or RFC 3164) into a line."""

from syslogcef.parsers import parse_rfc3164, parse_rfc5424  # type: ignore[import-untyped]
from timestamps import now, parse_time
from validation import NAME_LENGTH_MAX

HEADER_FIELDS = 6  # In RFC 5424.


def parse_message(data: bytes, sender: str) -> tuple[str, int, str]:
    """Returns the host, time and text. Anything unrecognized is kept whole, under `sender`."""
    message = data.decode(errors="replace").rstrip("\r\n\0").replace("\n", " ")
    time = None
    try:
        if event := parse_rfc5424(message):
            time = parse_time(event.ts_orig)
            # Structured data stays in the text, where a search can find it.
            text = message.split(" ", HEADER_FIELDS)[-1].removeprefix("- ")
        elif event := parse_rfc3164(message, now=None):
            # Its timestamp has neither a year nor a time zone, so the time of arrival is used.
            text = event.msg
    except (ValueError, KeyError):
        event = None
    if not event:
        return sender, now(), message
    if event.app:
        text = f"{event.app}[{event.pid}]: {text}" if event.pid else f"{event.app}: {text}"
    return (event.host or sender)[:NAME_LENGTH_MAX], now() if time is None else time, text
