"""A unit test of `retry`. It records the delays instead of sleeping, so it finishes at once."""

import asyncio
import contextlib
from dataclasses import dataclass, field
from statistics import mean

from client import Unavailable
from retry import retry

CLIENTS = 1000  # Enough to average out the jitter.
ATTEMPTS_MIN = 5
ATTEMPTS_MAX = 100
DELAY_MAX_MS = 30_000


@dataclass
class Outcome:
    attempts: int = 0
    delays: list[float] = field(default_factory=list)
    result: object = None  # The return value or the exception.


async def simulate(failures: int, error: Exception) -> Outcome:
    """Retries an operation that raises `error` this many times, and then returns "ok"."""
    outcome = Outcome()

    async def operation() -> str:
        outcome.attempts += 1
        if outcome.attempts <= failures:
            raise error
        return "ok"

    async def sleep(ms: float) -> None:
        outcome.delays.append(ms)

    outcome.result = error
    with contextlib.suppress(type(error)):
        outcome.result = await retry(operation, sleep)
    return outcome


def expect(condition: bool, requirement: str) -> None:
    if not condition:
        raise SystemExit(f"test_retry failed: retry must {requirement}")


async def main() -> None:
    brief = await simulate(ATTEMPTS_MIN - 1, Unavailable())
    expect(brief.result == "ok", f"make {ATTEMPTS_MIN} or more attempts, and return the result")
    expect(brief.attempts == ATTEMPTS_MIN, "stop after the first success")
    expect(len(brief.delays) == ATTEMPTS_MIN - 1, "call its `sleep` argument between attempts")

    bug = await simulate(1, ValueError())
    expect(isinstance(bug.result, ValueError), "pass on errors other than Unavailable at once")

    outages = [await simulate(ATTEMPTS_MAX, Unavailable()) for _ in range(CLIENTS)]
    expect(isinstance(outages[0].result, Unavailable), "give up eventually, with the last error")
    first = [outage.delays[0] for outage in outages]
    fourth = [outage.delays[3] for outage in outages]
    longest = max(max(outage.delays) for outage in outages)
    expect(mean(first) >= 5, "pass milliseconds to `sleep`, and wait before the first retry")
    expect(mean(fourth) > 4.5 * mean(first), "double the delay after each failure (backoff)")
    expect(max(fourth) - min(fourth) > mean(fourth) / 10, "randomize each delay (jitter)")
    expect(longest <= DELAY_MAX_MS, f"cap the delay, at {DELAY_MAX_MS} ms or less")
    print("test_retry passed", flush=True)


if __name__ == "__main__":
    asyncio.run(main())
