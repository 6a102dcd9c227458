"""The agent's connection to the collector."""

import json
from dataclasses import asdict
from http.client import HTTPConnection, HTTPException
from typing import Optional

from batch import Batch, Position

TIMEOUT_S = 3


class Client:
    def __init__(self, address: str, host: str) -> None:
        self.host = host
        self.connection = HTTPConnection(address, timeout=TIMEOUT_S)

    def send(self, batch: Batch) -> Optional[Position]:
        """Sends the batch once, and returns the collector's position for this host.

        Raises OSError on any failure. The batch may have been stored nevertheless.
        """
        request = json.dumps({"host": self.host, **asdict(batch)}).encode()
        try:
            self.connection.request("POST", "/batch", request, {"Content-Type": "application/json"})
            response = self.connection.getresponse()
            body = response.read()
        except (OSError, HTTPException) as error:
            self.connection.close()  # The next request reconnects.
            raise OSError(f"no response from the collector: {error}") from error
        if response.status != 200:
            raise OSError(f"status {response.status} from the collector: {body[:200]!r}")
        position = json.loads(body)["position"]
        return Position(**position) if position else None
