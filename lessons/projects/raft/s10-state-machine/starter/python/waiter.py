"""A client's request that is waiting for its log entry to be applied."""

import asyncio

from commands import COMMIT_TIMEOUT, OutcomeUnknown, Result


class Waiter:
    """The first outcome counts. Later calls to `resolve` and `reject` do nothing."""

    def __init__(self, term: int) -> None:
        self.term = term  # The term of the request's entry.
        self._outcome: asyncio.Future[Result] = asyncio.get_running_loop().create_future()

    async def wait(self) -> Result:
        """Returns the result. Raises the rejection, or OutcomeUnknown after COMMIT_TIMEOUT."""
        try:
            return await asyncio.wait_for(self._outcome, COMMIT_TIMEOUT)
        except asyncio.TimeoutError:
            raise OutcomeUnknown from None

    def resolve(self, result: Result) -> None:
        if not self._outcome.done():
            self._outcome.set_result(result)

    def reject(self, error: Exception) -> None:
        if not self._outcome.done():
            self._outcome.set_exception(error)
