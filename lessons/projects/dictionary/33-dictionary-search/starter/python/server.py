"""Loads this server's shards, and starts its HTTP server."""

import os
import sys
from pathlib import Path

from aiohttp import web
from api import create_app
from index import Index, IndexFull
from peers import Peers
from placement import SHARD_COUNT, replicas_of, shard_of
from wordnet import read_senses

HOST = os.environ.get("HOST", "127.0.0.1")
PORT = int(os.environ.get("PORT", "4000"))
NAME = os.environ.get("NAME", "n1")
MEMBERS = os.environ.get("MEMBERS", f"{NAME}={HOST}:{PORT}")  # NAME=HOST:PORT,…
WORDNET_DIR = Path(os.environ.get("WORDNET_DIR", "/usr/share/wordnet"))
MAX_WORDS = int(os.environ.get("MAX_WORDS", "9000"))  # Stands in for the server's memory.


def load_index(servers: list[str]) -> Index:
    shards = [shard for shard in range(SHARD_COUNT) if NAME in replicas_of(shard, servers)]
    index = Index(shards, MAX_WORDS)
    for word, definition in read_senses(WORDNET_DIR):
        shard = shard_of(word)
        if shard in shards:
            index.add(shard, word, definition)
    index.sort()
    print(f"loaded {index.word_count} words in shards {shards}", flush=True)
    return index


def main() -> None:
    addresses = dict(member.split("=", 1) for member in MEMBERS.split(","))
    if NAME not in addresses:
        sys.exit(f"MEMBERS does not list this server, {NAME}")
    # Load before listening, so that no request ever sees half of a shard.
    try:
        index = load_index(sorted(addresses))
    except IndexFull as error:
        sys.exit(str(error))
    except OSError as error:
        sys.exit(f"cannot read the dictionary in WORDNET_DIR: {error}")
    web.run_app(
        create_app(index, Peers(NAME, addresses, index)),
        host=HOST,
        port=PORT,
        print=lambda _: print(f"listening on {HOST}:{PORT}", flush=True),
    )


if __name__ == "__main__":
    main()
