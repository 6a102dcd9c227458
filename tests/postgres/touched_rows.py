"""Finds the rows that PostgreSQL touches for each statement. Usage: touched_rows.py STATEMENTS

A statement writes a row if that has a new version afterwards, or none. It reads a row if it has
another result or effect without that row. The output is one line of JSON:

- `bursts`: the traffic of a connection that runs all statements, as in `record.py`.
- `statements`: each with its `sql`, and its `rows` with `table`, `values` and `is_written`.
"""

from __future__ import annotations

import json
import re
import socket
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from server import run_server

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.recording import LOOPBACK, TIMEOUT_SECONDS, encode, relay

SCHEMA = """
CREATE TABLE users (
  id int PRIMARY KEY DEFAULT 100, name text UNIQUE, referrer_id int, joined timestamptz);
CREATE TABLE orders (id int PRIMARY KEY DEFAULT 100, user_id int, total int, state text);
CREATE TABLE items (id int PRIMARY KEY DEFAULT 100, order_id int);
INSERT INTO users VALUES (7, 'cy', NULL), (8, 'bob', 7), (9, 'ann', 8);
INSERT INTO orders VALUES (1, 8, 10, 'new'), (2, 7, 20, 'paid'), (3, 9, 30, 'new'),
  (4, 9, 40, 'paid');
INSERT INTO items VALUES (11, 1), (12, 3), (13, 3);

CREATE VIEW all_rows AS
  SELECT 'users' AS name, to_jsonb(users) AS data, xmin::text AS version FROM users
  UNION ALL SELECT 'orders', to_jsonb(orders), xmin::text FROM orders
  UNION ALL SELECT 'items', to_jsonb(items), xmin::text FROM items;

-- Runs a statement after `preparation`, and undoes both.
CREATE FUNCTION effect(preparation text, statement text, has_result bool,
                       OUT result text[], OUT written jsonb[]) AS $$
DECLARE
  before all_rows[];
  item record;
BEGIN
  EXECUTE preparation;
  before := ARRAY(SELECT all_rows FROM all_rows);
  IF has_result THEN
    FOR item IN EXECUTE statement LOOP result := result || item::text; END LOOP;
    result := ARRAY(SELECT unnest(result) ORDER BY 1);
  ELSE
    EXECUTE statement;
  END IF;
  written := ARRAY(
    SELECT jsonb_build_object('table', name, 'values', data, 'is_written', true)
    FROM (SELECT * FROM unnest(before) UNION ALL SELECT * FROM all_rows) versions
    GROUP BY name, data, version HAVING count(*) = 1 ORDER BY 1);
  RAISE SQLSTATE 'U0001';
EXCEPTION WHEN SQLSTATE 'U0001' THEN
END $$ LANGUAGE plpgsql;

CREATE FUNCTION touched(statement text, has_result bool) RETURNS jsonb AS $$
DECLARE
  usual record := effect('SELECT', statement, has_result);
  rows jsonb[] := usual.written;
  item all_rows;
  deletion text;
BEGIN
  FOREACH item IN ARRAY ARRAY(SELECT all_rows FROM all_rows) LOOP
    deletion := format('DELETE FROM %I WHERE id = %s', item.name, item.data -> 'id');
    IF effect(deletion, statement, has_result)::text <> usual::text THEN
      rows := rows
        || jsonb_build_object('table', item.name, 'values', item.data, 'is_written', false);
    END IF;
  END LOOP;
  RETURN to_jsonb(rows);
END $$ LANGUAGE plpgsql;
"""
HAS_RESULT = re.compile(r"^\(?SELECT|RETURNING [^)]*$|^WITH (?!.*INSERT)", re.IGNORECASE)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    lines = Path(sys.argv[1]).read_text("utf-8").splitlines()
    statements = [line.rstrip(";") for line in lines if line and line[0] not in "# "]

    with tempfile.TemporaryDirectory() as directory, run_server(Path(directory)) as port:
        run(port, SCHEMA)
        queries = [
            f"SELECT touched($sql${sql}$sql$, {bool(HAS_RESULT.search(sql))});"
            for sql in statements
        ]
        touched = [json.loads(line) for line in run(port, "\n".join(queries)).splitlines()]

        with socket.create_server((LOOPBACK, 0)) as listener, ThreadPoolExecutor(1) as pool:
            proxy_port = listener.getsockname()[1]
            relayed = pool.submit(relay, listener, port)
            run(proxy_port, "\n".join(f"BEGIN; {sql}; ROLLBACK;" for sql in statements))

    assert len(touched) == len(statements)
    bursts = [(sender, encode(data)) for sender, data in relayed.result()]
    results = [{"sql": sql, "rows": touched[index]} for index, sql in enumerate(statements)]
    print(json.dumps({"bursts": bursts, "statements": results}))


def run(port: int, script: str) -> str:
    """Runs a script with psql, and returns its rows."""
    url = f"postgresql://postgres@{LOOPBACK}:{port}/postgres?sslmode=disable&gssencmode=disable"
    command = ["psql", "--no-psqlrc", "--quiet", "--tuples-only", "--no-align"]
    command += ["--set=ON_ERROR_STOP=1", url]
    return subprocess.check_output(command, input=script, text=True, timeout=TIMEOUT_SECONDS)


if __name__ == "__main__":
    main()
