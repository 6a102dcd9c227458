"""Checks publish/subscribe across all members of a store, whose ports are the arguments.

Each group has three replicas, so with five members some subscribers' members do not hold it.
"""

import sys
import time

from redis import Redis, RedisCluster, ResponseError

CHANNEL = "news"
TIMEOUT_S = 30
# Enough keys to reach most of the groups.
KEYS = [f"key{number}" for number in range(12)]
PIPELINE_MESSAGES = 50
SCRIPT = """
if KEYS[1] then redis.call('incr', KEYS[1]) end
return {redis.call('publish', ARGV[1], ARGV[2]), redis.call('publish', ARGV[1], ARGV[3])}
"""


def alone(client, messages, _key):
    return [client.publish(CHANNEL, message) for message in messages]


def in_pipeline(client, messages, key, transaction=False):
    pipeline = client.pipeline(transaction=transaction)
    if key:
        pipeline.incr(key)
    alone(pipeline, messages, key)
    return pipeline.execute()[-len(messages) :]


def in_transaction(client, messages, key):
    return in_pipeline(client, messages, key, transaction=True)


def in_script(client, messages, key):
    keys = [key] if key else []
    return client.eval(SCRIPT, len(keys), *keys, CHANNEL, *messages)


def subscribe(client, command, name):
    subscriber = client.pubsub()
    getattr(subscriber, command)(name)
    assert subscriber.get_message(timeout=TIMEOUT_S)["type"] == command
    return subscriber


def await_count(clients, count):
    """Publishes probes until every member counts the subscribers of all others."""
    deadline = time.monotonic() + TIMEOUT_S
    for client in clients:
        reply = None
        while reply != count:
            assert time.monotonic() < deadline, f"PUBLISH returns {reply}, not {count}"
            try:
                reply = client.publish(CHANNEL, "probe")
            except ResponseError as error:
                reply = error


def receive(subscriber, count):
    messages = []
    while len(messages) < count:
        message = subscriber.get_message(timeout=TIMEOUT_S)
        assert message, f"no message after {messages[-3:]}"
        if message["data"] != "probe":
            messages.append(message["data"])
    return messages


def main():
    clients = [Redis("127.0.0.1", int(port), decode_responses=True) for port in sys.argv[1:]]
    subscribers = [subscribe(client, "subscribe", CHANNEL) for client in clients]
    subscribers += [subscribe(client, "psubscribe", "n*") for client in clients]
    await_count(clients, len(subscribers))
    # The key whose group replicates each message, or None for the channel's own group.
    sent = {}

    def publish(method, at, key, count=2):
        messages = [f"{method.__name__} at {at} with {key}, {n} of {count}" for n in range(count)]
        counts = method(clients[at], messages, key)
        assert counts == [len(subscribers)] * count, (messages[0], counts)
        sent.update(dict.fromkeys(messages, key if method in (in_transaction, in_script) else None))

    for at in range(len(clients)):
        for key in (None, *KEYS):
            for method in (alone, in_pipeline, in_transaction, in_script):
                publish(method, at, key)
        publish(in_pipeline, at, None, PIPELINE_MESSAGES)
    RedisCluster("127.0.0.1", int(sys.argv[1])).publish(CHANNEL, "from a cluster client")
    sent["from a cluster client"] = None
    for number, subscriber in enumerate(subscribers):
        # Groups have different leaders, so only the messages of one group stay in order.
        received = sorted(receive(subscriber, len(sent)), key=lambda it: sent[it] or "")
        for actual, expected in zip(received, sorted(sent, key=lambda it: sent[it] or "")):
            assert actual == expected, f"subscriber {number} got {actual!r}, not {expected!r}"
    # The writes next to the messages took effect once, too.
    assert [clients[0].get(key) for key in KEYS] == [str(3 * len(clients))] * len(KEYS)
    while subscribers:
        subscribers.pop().close()
        await_count(clients, len(subscribers))
    print("done")


main()
