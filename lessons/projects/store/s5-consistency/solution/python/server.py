"""Starts the server. The second import selects the store that it runs."""

from api import serve
from tunable import TunableStore as Store

serve(Store())
