#!/usr/bin/env python3
"""ABOUT"""

from squall import NOT_YET, PRECONDITION_FAILED, Message, Node, RPCError

node = Node()
jobs: list[dict] = []  # the id of a job is its place
tokens = 0


def end_attempt(job: dict) -> None:
    job["failures"] += 1
    job["state"] = "dead" if job["failures"] >= job["attempts"] else "waiting"


def waiting() -> list[dict]:
    for job in jobs:
        if job["state"] == "reserved" and job["until"] <= node.now():
            end_attempt(job)  # its worker was too slow, or is gone
    return [job for job in jobs if job["state"] == "waiting"]


def job_of(msg: Message) -> dict:
    waiting()
    job = jobs[msg["id"]]
    if job["state"] != "reserved" or job["token"] != msg["token"]:
        raise RPCError(PRECONDITION_FAILED, "the lease is over")
    return job


@node.on("enqueue")
def enqueue(msg: Message) -> None:
    same = [job for job in jobs if job["key"] == msg["key"]]
    if not same:
        if len(waiting()) >= msg["limit"]:
            raise RPCError(PRECONDITION_FAILED, "the queue is full")
        ready = node.now() + msg["delay_ms"] / 1000
        same = [dict(msg.body, id=len(jobs), state="waiting", ready=ready, failures=0)]
        jobs.extend(same)
    node.reply(msg, {"type": "enqueue_ok", "id": same[0]["id"]})


@node.on("dequeue")
def dequeue(msg: Message) -> None:
    global tokens
    ready = [job for job in waiting() if job["ready"] <= node.now()]
    if not ready:
        raise RPCError(NOT_YET, "nothing is ready")
    job = min(ready, key=lambda job: (job["priority"], job["id"]))
    tokens += 1
    job.update(state="reserved", token=tokens, lease=msg["lease_ms"] / 1000)
    job["until"] = node.now() + job["lease"]
    node.reply(msg, {"type": "dequeue_ok", "id": job["id"], "job": job["job"], "token": tokens})


@node.on("complete")
def complete(msg: Message) -> None:
    job_of(msg)["state"] = "done"
    node.reply(msg, {"type": "complete_ok"})


@node.on("fail")
def fail(msg: Message) -> None:
    end_attempt(job_of(msg))
    node.reply(msg, {"type": "fail_ok"})


@node.on("heartbeat")
def heartbeat(msg: Message) -> None:
    job = job_of(msg)
    job["until"] = node.now() + job["lease"]
    node.reply(msg, {"type": "heartbeat_ok"})


@node.on("dead_letters")
def dead_letters(msg: Message) -> None:
    dead = [job["job"] for job in jobs if job["state"] == "dead"]
    node.reply(msg, {"type": "dead_letters_ok", "jobs": dead})


node.run()
