"""The agent's main loop."""

import random
import time
from pathlib import Path
from typing import Optional

from batch import Position
from client import Client
from tailer import next_batch

POLL_S = 0.1
BACKOFF_MIN_S = 0.1
BACKOFF_MAX_S = 1.0


def ship(log: Path, client: Client) -> None:
    """Sends the log to the collector, one batch at a time, forever."""
    # After a restart this is wrong, but the response to the first batch corrects it.
    position: Optional[Position] = None
    backoff = BACKOFF_MIN_S
    while True:
        try:
            batch = next_batch(log, position)
            if batch:
                position = client.send(batch)
            else:
                time.sleep(POLL_S)
            backoff = BACKOFF_MIN_S
        except OSError as error:
            # The lines are still in the file, so nothing needs to be kept for the retry.
            print(error, flush=True)
            time.sleep(random.uniform(0, backoff))
            backoff = min(2 * backoff, BACKOFF_MAX_S)
