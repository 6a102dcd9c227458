"""Records PostgreSQL's wire traffic with its statement log. Usage: record.py OUT.jsonl

Needs Debian's PostgreSQL 15 or later, psycopg 3 and asyncpg on PYTHONPATH, and pg and pg-cursor on
NODE_PATH. Each line of the output is one scenario, on one connection:

- `name`: the client and the scenario.
- `bursts`: pairs of a sender and its bytes in base64, in the order that the proxy received them.
- `log`: the statements in the server's log, each with `sql`, `parameters`, `error` and `executed`.
"""

from __future__ import annotations

import base64
import json
import multiprocessing
import re
import socket
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

import clients
import psycopg
from scenarios import SCHEMA
from server import run_server

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.recording import LOOPBACK, relay

STATEMENT_LINE = re.compile(r"(?:statement|execute [^:]*): (.*)", re.DOTALL)
PARAMETER = re.compile(r"\$\d+ = (NULL|'(?:[^']|'')*')")


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)

    with tempfile.TemporaryDirectory() as directory:
        with run_server(Path(directory)) as port:
            recordings = record_all(port)
        lines = Path(directory, "data/log/server.json").read_text("utf-8").splitlines()
    entries = [json.loads(line) for line in lines]

    with open(sys.argv[1], "w", encoding="utf-8") as output:
        for name, bursts in recordings.items():
            log = read_statements([it for it in entries if it.get("application_name") == name])
            encoded = [(sender, base64.b64encode(data).decode()) for sender, data in bursts]
            scenario = {"name": name, "bursts": encoded, "log": log}
            print(json.dumps(scenario, separators=(",", ":")), file=output)


def record_all(port: int) -> dict[str, list[tuple[str, bytearray]]]:
    """Runs each scenario on fresh tables, and returns the bursts by scenario name."""
    recordings = {}
    url = database_url(port, "setup")
    setup = psycopg.connect(url, autocommit=True, cursor_factory=psycopg.RawCursor)

    # The proxy cannot be a thread, because some libpq calls hold the GIL while they wait.
    pool = ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))
    with setup, socket.create_server((LOOPBACK, 0)) as listener, pool:
        for name, run in clients.list_scenarios(setup):
            print(name, file=sys.stderr)
            setup.execute(SCHEMA)

            bursts = pool.submit(relay, listener, port)
            run(database_url(listener.getsockname()[1], name))
            recordings[name] = bursts.result()
    return recordings


def database_url(port: int, name: str) -> str:
    """The application name identifies the connection's entries in the log."""
    return (
        f"postgresql://postgres@{LOOPBACK}:{port}/postgres?sslmode=disable&application_name={name}"
    )


def read_statements(entries: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Converts the log entries of one connection to statements with their errors."""
    statements: list[dict[str, Any]] = []
    for entry in entries:
        severity = entry["error_severity"]
        message = entry["message"]
        assert severity not in ("FATAL", "PANIC"), entry

        if severity == "LOG" and (line := STATEMENT_LINE.fullmatch(message)):
            detail = entry.get("detail", "")
            has_parameters = detail.lower().startswith("parameters: ")
            parameters = PARAMETER.findall(detail) if has_parameters else []
            statements.append(
                {"sql": line[1], "parameters": parameters, "error": None, "executed": True}
            )
        elif severity == "ERROR" and precedes_execution(entry):
            statements.append(
                {"sql": entry["statement"], "parameters": [], "error": message, "executed": False}
            )
        elif severity == "ERROR":
            # An error at Sync names no statement.
            previous = statements[-1]
            assert previous["error"] is None, entry
            assert entry.get("statement") in (None, previous["sql"]), entry
            previous["error"] = message
    return statements


def precedes_execution(error: dict[str, Any]) -> bool:
    """Returns whether a statement failed before the server logged it.

    The SQL cannot decide this, because a Bind may fail right after an execution of the same
    statement. The process title can. It is still `idle` while a simple query is parsed.
    """
    return "statement" in error and error["ps"].startswith(("PARSE", "BIND", "idle"))


if __name__ == "__main__":
    main()
