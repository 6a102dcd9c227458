"""Runs the scenarios with psycopg, asyncpg and node-postgres. An unexpected outcome is an error."""

from __future__ import annotations

import asyncio
import io
import json
import subprocess
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import asyncpg
import psycopg
import scenarios
from psycopg.pq import DiagnosticField, ExecStatus, Format
from scenarios import COUNT, IDS, INSERT, NAMES, SELECT, UPDATE, Batch, Step, Value

NODE_CLIENT = Path(__file__).with_name("client.js")
NODE_SCENARIOS = ["prepared", "cursors", "bad-parameter", "pipeline-syncs", "copy", "empty"]
# For the other sequences, pg sends the same messages as psycopg. They would only add size.
NODE_SEQUENCES = ["statements", "parse-error", "implicit-commit-error"]


def list_scenarios(setup: psycopg.Connection) -> Iterator[tuple[str, Callable[[str], None]]]:
    """Yields each scenario's name, and a function that runs it against a database URL."""
    binaries = [encode_binary(setup, value) for value in scenarios.VALUES]

    for name, scenario in psycopg_scenarios(binaries).items():
        yield f"psycopg/{name}", partial(run_psycopg, scenario)
    for name, coroutine in asyncpg_scenarios().items():
        yield f"asyncpg/{name}", partial(run_asyncpg, coroutine)
    for name, request in node_scenarios(binaries).items():
        yield f"pg/{name}", partial(run_node, request)


def encode_binary(setup: psycopg.Connection, value: Value) -> bytes | None:
    """Uses the server's encoding, since psycopg and pg have no encoder for some values."""
    result = setup.execute(value.sql, [value.text], binary=True).pgresult
    assert result is not None
    return result.get_value(0, 0)


@contextmanager
def expect(sqlstate: str | None) -> Iterator[None]:
    try:
        yield
    except (psycopg.Error, asyncpg.PostgresError) as error:
        if sqlstate is None or error.sqlstate != sqlstate:
            raise
    else:
        assert sqlstate is None, f"expected error {sqlstate}"


# psycopg


def run_psycopg(scenario: Callable[[psycopg.Connection], None], url: str) -> None:
    with psycopg.connect(url, autocommit=True, cursor_factory=psycopg.RawCursor) as connection:
        scenario(connection)


def psycopg_scenarios(binaries: list[bytes | None]) -> dict[str, Callable[..., None]]:
    texts = [None if it.text is None else it.text.encode() for it in scenarios.VALUES]
    return {
        **{name: partial(psycopg_steps, it) for name, it in scenarios.SEQUENCES.items()},
        **{name: partial(psycopg_batch, it) for name, it in scenarios.BATCHES.items()},
        "prepared": psycopg_prepared,
        "two-cursors": psycopg_two_cursors,
        "bad-parameter": psycopg_bad_parameter,
        **{name: partial(psycopg_pipeline, it) for name, it in scenarios.PIPELINES.items()},
        "copy": psycopg_copy,
        "empty": psycopg_empty,
        "values-text": partial(psycopg_values, texts, Format.TEXT),
        "values-binary": partial(psycopg_values, binaries, Format.BINARY),
    }


def psycopg_steps(steps: list[Step], connection: psycopg.Connection) -> None:
    for step in steps:
        with expect(step.error):
            connection.execute(step.sql, step.parameters or None)


def psycopg_batch(batch: Batch, connection: psycopg.Connection) -> None:
    with expect(batch.error):
        connection.cursor().executemany(batch.sql, batch.rows)
    connection.execute(COUNT)


def psycopg_prepared(connection: psycopg.Connection) -> None:
    for item in (1, 2):
        connection.execute(SELECT, [item], prepare=True)
        connection.execute(UPDATE, ["x", item + 1], prepare=True)


def psycopg_two_cursors(connection: psycopg.Connection) -> None:
    ids = psycopg.RawServerCursor(connection, "ids")
    names = psycopg.RawServerCursor(connection, "names")
    with connection.transaction(), ids, names:
        ids.execute(IDS, [0])
        names.execute(NAMES, [5])

        ids.fetchmany(2)
        names.fetchmany(2)
        connection.execute(UPDATE, ["x", 1])
        ids.fetchall()
        names.fetchall()


def psycopg_bad_parameter(connection: psycopg.Connection) -> None:
    with expect(scenarios.BAD_INPUT):
        connection.cursor().executemany(INSERT, [("6", "f"), ("seven", "g"), ("8", "h")])
    connection.execute(SELECT, [1])


def psycopg_pipeline(segments: list[list[Step]], connection: psycopg.Connection) -> None:
    """Sends all segments before reading, each with one Sync.

    This uses psycopg's libpq interface, because `Pipeline.sync` waits for the results, and
    `Pipeline` cannot leave pipeline mode after an error at its last Sync.
    """
    libpq = connection.pgconn
    libpq.enter_pipeline_mode()
    libpq.nonblocking = 0
    for segment in segments:
        for step in segment:
            parameters = [str(it).encode() for it in step.parameters]
            libpq.send_query_params(step.sql.encode(), parameters)
        libpq.pipeline_sync()

    errors = []
    syncs = 0
    while syncs < len(segments):
        if (result := libpq.get_result()) is None:
            continue
        if result.status == ExecStatus.PIPELINE_SYNC:
            syncs += 1
        elif sqlstate := result.error_field(DiagnosticField.SQLSTATE):
            errors.append(sqlstate.decode())
    assert errors == [step.error for it in segments for step in it if step.error], errors

    libpq.exit_pipeline_mode()
    connection.execute(COUNT)


def psycopg_copy(connection: psycopg.Connection) -> None:
    cursor = connection.cursor()
    with cursor.copy("COPY items FROM STDIN") as copy:
        copy.write("6\tf\n7\t\\N\n")
    with expect(scenarios.DUPLICATE), cursor.copy("COPY items FROM STDIN") as copy:
        copy.write("1\tx\n")
    with cursor.copy("COPY items TO STDOUT") as copy:
        assert len(list(copy)) == 7
    connection.execute(COUNT)


def psycopg_empty(connection: psycopg.Connection) -> None:
    connection.execute("")
    connection.execute("", prepare=True)
    connection.execute(COUNT)


def psycopg_values(
    encodings: list[bytes | None], wire_format: Format, connection: psycopg.Connection
) -> None:
    """Declares each parameter's type at Parse. libpq sends values that Python cannot represent."""
    for value, data in zip(scenarios.VALUES, encodings):
        oid = connection.adapters.types.get_oid(value.type)
        result = connection.pgconn.exec_params(
            value.sql.encode(), [data], [oid], [wire_format], wire_format
        )
        assert result.status == ExecStatus.TUPLES_OK, result.error_message


# asyncpg


def run_asyncpg(scenario: Callable[[asyncpg.Connection], Awaitable[None]], url: str) -> None:
    async def run() -> None:
        connection = await asyncpg.connect(url)
        try:
            await scenario(connection)
        finally:
            await connection.close()

    asyncio.run(run())


def asyncpg_scenarios() -> dict[str, Callable[..., Awaitable[None]]]:
    return {
        **{name: partial(asyncpg_steps, it) for name, it in scenarios.SEQUENCES.items()},
        **{name: partial(asyncpg_batch, it) for name, it in scenarios.BATCHES.items()},
        "executemany-commit-error": partial(asyncpg_batch, scenarios.BATCH_WITH_COMMIT_ERROR),
        "prepared": asyncpg_prepared,
        "two-cursors": asyncpg_two_cursors,
        "copy": asyncpg_copy,
        "empty": asyncpg_empty,
        "values-binary": asyncpg_values,
    }


async def asyncpg_steps(steps: list[Step], connection: asyncpg.Connection) -> None:
    for step in steps:
        with expect(step.error):
            await connection.execute(step.sql, *step.parameters)


async def asyncpg_batch(batch: Batch, connection: asyncpg.Connection) -> None:
    with expect(batch.error):
        await connection.executemany(batch.sql, batch.rows)
    await connection.execute(COUNT)


async def asyncpg_prepared(connection: asyncpg.Connection) -> None:
    select = await connection.prepare(SELECT)
    update = await connection.prepare(UPDATE)
    for item in (1, 2):
        await select.fetchrow(item)
        await update.fetch("x", item + 1)


async def asyncpg_two_cursors(connection: asyncpg.Connection) -> None:
    async with connection.transaction():
        ids = await connection.cursor(IDS, 0)
        names = await connection.cursor(NAMES, 5)

        await ids.fetch(2)
        await names.fetch(2)
        await connection.execute(UPDATE, "x", 1)
        await ids.fetch(10)
        await names.fetch(10)


async def asyncpg_copy(connection: asyncpg.Connection) -> None:
    await connection.copy_records_to_table("items", records=[(6, "f"), (7, None)])
    await connection.copy_from_table("items", output=io.BytesIO())
    await connection.execute(COUNT)


async def asyncpg_empty(connection: asyncpg.Connection) -> None:
    await connection.fetch("")
    await connection.execute(COUNT)


async def asyncpg_values(connection: asyncpg.Connection) -> None:
    for value in scenarios.VALUES:
        # For an array, asyncpg first queries the catalog, which adds 19 kB to the recording.
        if not isinstance(value.native, list):
            await connection.fetch(value.sql, value.native)


# node-postgres


def run_node(request: dict[str, Any], url: str) -> None:
    subprocess.run(["node", NODE_CLIENT, url], input=json.dumps(request), text=True, check=True)


def node_scenarios(binaries: list[bytes | None]) -> dict[str, dict[str, Any]]:
    """Returns the requests that client.js reads."""
    text_steps = [Step(it.sql, (it.text,)) for it in scenarios.VALUES]
    binary_steps = [
        Step(value.sql, (None if data is None else data.hex(),))
        for value, data in zip(scenarios.VALUES, binaries)
    ]
    return {
        **{name: {"steps": scenarios.SEQUENCES[name]} for name in NODE_SEQUENCES},
        **{name: {"scenario": name} for name in NODE_SCENARIOS},
        "values-text": {"steps": text_steps},
        "values-binary": {"steps": binary_steps, "binary": True},
    }
