// Extracts the links and the thesaurus entry from a page.

import { parse } from "node-html-parser";
import { normalize } from "./urls.ts";

// Further links and synonyms on a page are ignored.
const MAX_LINKS = 5_000;
const MAX_SYNONYMS = 1_000;

export type Page = {
  /** Normalized http URLs. */
  links: string[];
  /** Null unless this is a word page. */
  word: string | null;
  synonyms: string[];
};

export function parsePage(html: string, url: string): Page {
  const document = parse(html);
  const anchors = document.querySelectorAll("a[href]").slice(0, MAX_LINKS);
  const links = anchors.map((anchor) => normalize(anchor.getAttribute("href") ?? "", url));
  const items = document.querySelectorAll("ul.synonyms > li").slice(0, MAX_SYNONYMS);
  return {
    links: [...new Set(links.filter((link) => link !== null))],
    word: document.querySelector("h1.word")?.text.trim() ?? null,
    synonyms: items.map((item) => item.text.trim()),
  };
}
