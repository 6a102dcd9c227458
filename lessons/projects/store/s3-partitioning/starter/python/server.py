"""Starts the server. The second import selects the store that it runs."""

from api import serve
from partitioned import PartitionedStore as Store

serve(Store())
