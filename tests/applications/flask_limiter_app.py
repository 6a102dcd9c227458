"""Checks that Flask-Limiter enforces its limits, and keeps its counters, through a failover."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from failover import during_failover, report, tolerate, urls
from flask import Flask, request
from flask_limiter import Limiter
from redis import RedisError

LIMIT = 10
STRATEGIES = ["fixed-window", "moving-window"]


def create_app(strategy, url):
    app = Flask(__name__)
    app.testing = True
    Limiter(
        lambda: request.args["user"],
        app=app,
        default_limits=[f"{LIMIT} per hour"],
        headers_enabled=True,
        key_prefix=strategy,
        storage_uri=url,
        strategy=strategy,
    )
    app.add_url_rule("/", "index", lambda: "hello")
    return app


def get(app, user):
    return app.test_client().get("/", query_string={"user": user})


def exhaust(app, user):
    """Sends requests until one is rejected, and counts their outcomes."""
    outcomes = Counter()
    while not outcomes[429]:
        try:
            outcomes[get(app, user).status_code] += 1
        except RedisError as error:
            tolerate(error)
            outcomes["failed"] += 1
        assert outcomes[200] <= LIMIT and outcomes.keys() <= {200, 429, "failed"}, outcomes
    return outcomes


def compete(apps, totals, number):
    """Uses up one new user's limit on all servers at once."""
    with ThreadPoolExecutor(len(apps)) as pool:
        outcomes = sum(pool.map(partial(exhaust, user=f"user{number}"), apps), Counter())
    # A failed request may have been counted.
    assert outcomes[200] <= LIMIT <= outcomes[200] + outcomes["failed"], outcomes
    totals.append(outcomes)


def main():
    deployments = [[create_app(strategy, url) for url in urls()] for strategy in STRATEGIES]
    for first, _ in deployments:
        assert exhaust(first, "blocked")[200] == LIMIT
        assert [get(first, "partial").status_code for _ in range(3)] == [200] * 3

    totals = []
    during_failover(*(partial(compete, apps, totals) for apps in deployments))

    for _, second in deployments:
        assert get(second, "blocked").status_code == 429
        assert get(second, "partial").headers["X-RateLimit-Remaining"] == str(LIMIT - 4)
        assert exhaust(second, "partial")[200] == LIMIT - 4
    outcomes = sum(totals, Counter())
    report(f"{outcomes[200]} requests admitted for {len(totals)} users with a limit of {LIMIT}")


main()
