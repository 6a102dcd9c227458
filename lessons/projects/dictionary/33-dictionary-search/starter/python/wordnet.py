"""Reads words and definitions from WordNet's data files. See `man 5 wndb` for the format."""

import re
from collections.abc import Iterator
from pathlib import Path

FILES = ["data.noun", "data.verb", "data.adj", "data.adv"]
ADJECTIVE_MARKER = re.compile(r"\((a|p|ip)\)$")


def read_senses(directory: Path) -> Iterator[tuple[str, str]]:
    """Yields (word, definition) pairs. A word appears once for each of its meanings."""
    for name in FILES:
        with open(directory / name, encoding="utf-8") as file:
            for line in file:
                if line.startswith("  ") or line.isspace():  # The license is indented.
                    continue
                head, _, gloss = line.partition(" | ")
                definition = gloss.strip()
                for word in words_of(head):
                    yield word, definition


def words_of(head: str) -> set[str]:
    # The fields are: offset, file, type, hexadecimal count, and that many (lemma, ID) pairs.
    fields = head.split(" ")
    lemmas = fields[4 : 4 + 2 * int(fields[3], 16) : 2]
    # A set, because one line may list both "Earth" and "earth".
    return {ADJECTIVE_MARKER.sub("", lemma).replace("_", " ").lower() for lemma in lemmas}
