"""The shop's invariants. Usage: check.py ORDERS PAYMENTS, each a HOST:PORT address.

Exits with 0 if they hold, with 1 if not, and with 2 to be run again later.
"""

import json
import os
import sys
from collections import Counter
from pathlib import Path

from service import call

state = call(sys.argv[1], "/state", timeout=20)
if state["outbox"]:
    print(state["outbox"], "orders have not been charged yet")
    sys.exit(2)

charges = Counter(call(sys.argv[2], "/charges", timeout=20)["orders"])
requests = Counter(order["request"] for order in state["orders"])
for order in state["orders"]:
    request, count = order["request"], charges[order["id"]]
    if requests[request] != 1:
        sys.exit(f"{request} made {requests[request]} orders")
    if count != 1:
        sys.exit(f"the order for {request} was charged {count} times")

for item, remaining in state["stock"]:
    if remaining < 0:
        sys.exit(f"the stock of item {item} is {remaining}")

for line in Path(os.environ["SQUALL_HISTORY"]).read_text().splitlines():
    event = json.loads(line)
    if event["type"] == "ok" and event["value"]["request"] not in requests:
        sys.exit(f"{event['value']['request']} was confirmed, but has no order")
