"""Starts the server. The second import selects the store that it runs."""

from api import serve
from replicated import ReplicatedStore as Store

serve(Store())
