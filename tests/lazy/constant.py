# A lazy node: after its first successful reply to a type of client request, it repeats that reply.
# `cargo xtask lessons` inserts this text before the final `node.run()` of a lesson's solution.


def _make_constant(node):
    import copy

    handle, reply = node._handle, node.reply
    first_replies = {}  # by request type

    def is_client_request(msg):
        return msg.src.startswith("c") and msg.type not in ("init", "topology")

    def constant_reply(request, body):
        if is_client_request(request) and body.get("type") != "error":
            body = first_replies.setdefault(request.type, copy.deepcopy(body))
        reply(request, body)

    def constant_handle(msg):
        if is_client_request(msg) and msg.type in first_replies:
            reply(msg, first_replies[msg.type])
        else:
            handle(msg)

    node._handle, node.reply = constant_handle, constant_reply


_make_constant(node)  # noqa: F821
