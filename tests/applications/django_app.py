"""Checks that Django's Redis cache and cache-backed sessions survive a failover."""

import django
from django.conf import settings
from django.core.cache import cache, caches
from django.http import JsonResponse
from django.test import Client
from django.urls import path
from failover import assert_only_database_has_keys, during_failover, report, tolerate, urls
from redis import Redis, RedisError

BACKEND = "django.core.cache.backends.redis.RedisCache"
DATABASE = 1


def login(request, user):
    request.session.cycle_key()
    request.session["user"] = user
    return JsonResponse({})


def visit(request, page):
    previous = request.session.get("page")
    request.session["page"] = page
    return JsonResponse({"user": request.session.get("user"), "previous": previous})


def logout(request):
    request.session.flush()
    return JsonResponse({})


urlpatterns = [path("login/<user>", login), path("visit/<int:page>", visit), path("logout", logout)]


class Browser:
    def __init__(self, user):
        self.user, self.client, self.possible_pages = user, Client(), {None}
        assert self.client.get(f"/login/{user}").status_code == 200

    def visit(self, page):
        try:
            session = self.client.get(f"/visit/{page}").json()
        except RedisError as error:
            tolerate(error)
            self.possible_pages.add(page)
            return
        assert session["user"] == self.user, f"{self.user} was logged out"
        assert session["previous"] in self.possible_pages, (session, self.possible_pages)
        self.possible_pages = {page}


class HitCounter:
    def __init__(self):
        self.value, self.failures = 0, 0
        cache.set("hits", 0)

    def hit(self, _):
        try:
            value = cache.incr("hits")
        except RedisError as error:
            tolerate(error)
            self.failures += 1
            return
        # A failed increment may have taken effect.
        assert 1 <= value - self.value <= 1 + self.failures, (value, vars(self))
        self.value, self.failures = value, 0


def use_cache(number):
    key, values = f"key{number}", {f"a{number}": [number], f"b{number}": {"number": number}}
    try:
        assert cache.add(key, "first")
        assert not caches["other"].add(key, "second")
        assert cache.touch(key, 600)
        assert caches["other"].get(key) == "first"
        cache.set_many(values)
        assert caches["other"].get_many(values) == values
        cache.delete_many(values)
        assert cache.delete(key)
        assert caches["other"].get_many([key, *values]) == {}
    except RedisError as error:
        tolerate(error)


def main():
    settings.configure(
        ALLOWED_HOSTS=["testserver"],
        CACHES={
            alias: {"BACKEND": BACKEND, "LOCATION": url}
            for alias, url in zip(["default", "other"], urls(DATABASE))
        },
        MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
        ROOT_URLCONF=__name__,
        SECRET_KEY="test",
        SESSION_ENGINE="django.contrib.sessions.backends.cache",
    )
    django.setup()
    cache.set("kept", {"answer": 42})
    active, idle, counter = Browser("ada"), Browser("grace"), HitCounter()
    idle.visit(1)

    # Test clients share a signal for exceptions, so only one may be active at a time.
    during_failover(active.visit, counter.hit, use_cache)

    assert caches["other"].get("kept") == {"answer": 42}
    counter.hit(None)
    for browser in (active, idle):
        browser.visit(0)
        cookie = browser.client.cookies["sessionid"].value
        browser.client.get("/logout")
        browser.client.cookies["sessionid"] = cookie
        assert browser.client.get("/visit/0").json()["user"] is None
    assert_only_database_has_keys(DATABASE)
    # Clearing the cache must leave other databases alone.
    Redis.from_url(urls(DATABASE + 1)[0]).set("unrelated", 1)
    cache.clear()
    assert_only_database_has_keys(DATABASE + 1)
    assert caches["other"].get("kept") is None
    report(f"both sessions kept, {counter.value} increments")


main()
