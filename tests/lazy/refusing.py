# A lazy node: it serves every tenth client request and refuses the others with error 11.
# `cargo xtask lessons` inserts this text before the final `node.run()` of a lesson's solution.


def _make_refusing(node):
    import itertools

    from squall import TEMPORARILY_UNAVAILABLE, RPCError

    handle = node._handle
    request_numbers = itertools.count()

    def refusing_handle(msg):
        is_client_request = msg.src.startswith("c") and msg.type not in ("init", "topology")
        if is_client_request and next(request_numbers) % 10 != 0:
            raise RPCError(TEMPORARILY_UNAVAILABLE, "try again later")
        handle(msg)

    node._handle = refusing_handle


_make_refusing(node)  # noqa: F821
