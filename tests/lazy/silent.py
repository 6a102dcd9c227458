# A lazy node: it drops every message to another node. Clients and services still reach it.
# `cargo xtask lessons` inserts this text before the final `node.run()` of a lesson's solution.


def _make_silent(node):
    post = node._post

    def silent_post(dest, body, ids):
        if dest not in node.peers:
            post(dest, body, ids)

    node._post = silent_post


_make_silent(node)  # noqa: F821
