"""Checks that every unit is either in stock or shipped. Usage: check.py HOST:PORT."""

import json
import sys
from urllib.request import urlopen

INITIAL_STOCK = 10000

for item in (1, 2, 3):
    with urlopen(f"http://{sys.argv[1]}/items/{item}", timeout=5) as response:
        counts = json.load(response)
    total = counts["stock"] + counts["shipped"]
    assert total == INITIAL_STOCK, f"item {item} has {total} units instead of {INITIAL_STOCK}"
