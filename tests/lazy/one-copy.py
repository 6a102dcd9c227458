# A lazy node: the first node runs the solution as a cluster of one and keeps the only copy. The
# other nodes are proxies that relay messages between it and their clients, without retries.
# `cargo xtask lessons` inserts this text before the final `node.run()` of a lesson's solution.


def _make_one_copy(node):
    import json

    receive, post, init = node._receive, node._post, node._init
    members = []
    proxies = {}  # on the first node: the proxy that each client last used

    def is_proxy():
        return bool(members) and node.id != members[0]

    def init_alone(msg):
        members[:] = msg["node_ids"]
        msg.body["node_ids"] = [msg["node_id"]]
        init(msg)

    def relaying_receive(line):
        envelope = json.loads(line)
        src, body = envelope["src"], envelope["body"]
        if body.get("type") == "relay":
            if is_proxy():
                inner = dict(body["body"])
                ids = {key: inner.pop(key) for key in ("msg_id", "in_reply_to") if key in inner}
                post(body["client"], inner, ids)
            else:
                proxies[body["client"]] = src
                receive(json.dumps({**envelope, "src": body["client"], "body": body["body"]}))
        elif is_proxy() and src.startswith("c") and body.get("type") != "topology":
            post(members[0], {"type": "relay", "client": src, "body": body}, {})
        else:
            proxies.pop(src, None)
            receive(line)

    def relaying_post(dest, body, ids):
        if is_proxy():
            # The solution must have no effect here, not even on a service.
            if dest == "timer" or body.get("type") in ("init_ok", "topology_ok"):
                post(dest, body, ids)
        elif dest in proxies:
            inner = {key: body[key] for key in body if key not in ("msg_id", "in_reply_to")}
            post(proxies[dest], {"type": "relay", "client": dest, "body": {**inner, **ids}}, {})
        elif dest not in members[1:]:
            post(dest, body, ids)

    node._receive, node._post, node._init = relaying_receive, relaying_post, init_alone


_make_one_copy(node)  # noqa: F821
