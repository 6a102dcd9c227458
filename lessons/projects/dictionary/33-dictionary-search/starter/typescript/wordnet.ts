// Reads words and definitions from WordNet's data files. See `man 5 wndb` for the format.

import { open } from "node:fs/promises";
import { join } from "node:path";

const FILES = ["data.noun", "data.verb", "data.adj", "data.adv"];
const ADJECTIVE_MARKER = /\((a|p|ip)\)$/;

/** Yields [word, definition] pairs. A word appears once for each of its meanings. */
export async function* readSenses(directory: string): AsyncGenerator<[string, string]> {
  for (const name of FILES) {
    const file = await open(join(directory, name));
    for await (const line of file.readLines()) {
      if (line.startsWith("  ") || !line.trim()) continue; // The license is indented.
      const [head, ...gloss] = line.split(" | ");
      // Copy the text, because a substring would keep the rest of the file in memory.
      const definition = Buffer.from(gloss.join(" | ").trim()).toString();
      for (const word of wordsOf(head)) yield [word, definition];
    }
  }
}

function wordsOf(head: string): Set<string> {
  // The fields are: offset, file, type, hexadecimal count, and that many (lemma, ID) pairs.
  const fields = head.split(" ");
  const pairs = fields.slice(4, 4 + 2 * Number.parseInt(fields[3], 16));
  const lemmas = pairs.filter((_, position) => position % 2 === 0);
  // A set, because one line may list both "Earth" and "earth".
  return new Set(
    lemmas.map((lemma) => lemma.replace(ADJECTIVE_MARKER, "").replaceAll("_", " ").toLowerCase()),
  );
}
