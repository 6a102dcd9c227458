"""Extracts the links and the thesaurus entry from a page."""

from dataclasses import dataclass
from typing import Optional

from bs4 import BeautifulSoup
from urls import normalize

# Further links and synonyms on a page are ignored.
MAX_LINKS = 5_000
MAX_SYNONYMS = 1_000


@dataclass
class Page:
    # Normalized http URLs.
    links: list[str]
    # None unless this is a word page.
    word: Optional[str]
    synonyms: list[str]


def parse_page(html: str, url: str) -> Page:
    document = BeautifulSoup(html, "html.parser")
    anchors = document.select("a[href]", limit=MAX_LINKS)
    links = [normalize(str(anchor["href"]), url) for anchor in anchors]
    heading = document.select_one("h1.word")
    items = document.select("ul.synonyms > li", limit=MAX_SYNONYMS)
    return Page(
        links=list(dict.fromkeys(link for link in links if link)),
        word=heading.get_text().strip() if heading else None,
        synonyms=[item.get_text().strip() for item in items],
    )
