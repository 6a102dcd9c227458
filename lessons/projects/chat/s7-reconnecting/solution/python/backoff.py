"""How long the terminal client waits before it reconnects."""

import random

# In seconds.
BASE_DELAY = 0.25
MAX_DELAY = 8.0


def reconnect_delay(failures: int) -> float:
    """Returns the delay after `failures` consecutive failures (1 or more)."""
    # The exponent is capped so that a long outage cannot overflow a float.
    limit = min(MAX_DELAY, BASE_DELAY * 2 ** min(failures, 30))
    return random.uniform(0, limit)
