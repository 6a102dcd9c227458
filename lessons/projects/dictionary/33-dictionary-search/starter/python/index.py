"""Holds this server's shards in memory, and searches one shard at a time."""

from bisect import bisect_left

from query import Match, Query
from rapidfuzz import process
from rapidfuzz.distance import Levenshtein

DISTANCE_MAX = 2


class IndexFull(Exception):
    """The server was given more words than it can hold."""


class Index:
    def __init__(self, shards: list[int], max_words: int) -> None:
        self.max_words = max_words
        self.word_count = 0
        self.search_count = 0
        self.definitions: dict[int, dict[str, list[str]]] = {shard: {} for shard in shards}
        self.sorted_words: dict[int, list[str]] = {}

    def add(self, shard: int, word: str, definition: str) -> None:
        definitions = self.definitions[shard]
        if word not in definitions:
            if self.word_count >= self.max_words:
                raise IndexFull(f"the index is full: MAX_WORDS allows {self.max_words} words")
            self.word_count += 1
            definitions[word] = []
        definitions[word].append(definition)

    def sort(self) -> None:
        """Prepares the index for searches. Call it after the last `add`."""
        self.sorted_words = {shard: sorted(words) for shard, words in self.definitions.items()}

    def holds(self, shard: int) -> bool:
        return shard in self.definitions

    def search(self, shard: int, query: Query) -> list[Match]:
        """Returns the shard's best `query.limit` matches, by distance and then by word."""
        self.search_count += 1
        definitions, words = self.definitions[shard], self.sorted_words[shard]
        if query.mode == "exact":
            found = [(0, query.text)] if query.text in definitions else []
        elif query.mode == "prefix":
            found = starting_with(words, query)
        else:
            found = similar_to(words, query)
        return [Match(word, distance, definitions[word]) for distance, word in found]


def starting_with(words: list[str], query: Query) -> list[tuple[int, str]]:
    start = bisect_left(words, query.text)
    return [(0, word) for word in words[start : start + query.limit] if word.startswith(query.text)]


def similar_to(words: list[str], query: Query) -> list[tuple[int, str]]:
    # The order of the words is no help here, because the typo may be in the first letter.
    found = process.extract(
        query.text, words, scorer=Levenshtein.distance, score_cutoff=DISTANCE_MAX, limit=None
    )
    return sorted((int(distance), word) for word, distance, _ in found)[: query.limit]
