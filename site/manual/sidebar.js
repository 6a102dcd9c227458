// Derives mdBook's SUMMARY.md from the headings and lists of the manual's home page.

import assert from "node:assert/strict";
import { dirname } from "node:path/posix";
import { toString as textOf } from "mdast-util-to-string";
import { visit } from "unist-util-visit";
import { HOME, link, SOURCE_DIR } from "./pages.js";

/** @param {Map<string, import("./pages.js").Page>} pages */
export function renderSidebar(pages) {
  const home = pages.get(HOME);
  assert(home, "docs/README.md is missing");
  const lines = [link("Overview", HOME)];
  const unlisted = new Map(pages);
  unlisted.delete(HOME);

  /**
   * Lists the remaining matches below the last entry.
   * @param {(path: string) => boolean} matches
   */
  function nest(matches) {
    for (const [path, { title }] of unlisted) {
      if (!matches(path)) continue;
      lines.push(`  - ${link(title, path)}`);
      unlisted.delete(path);
    }
  }

  // mdBook has one level of headings, so a page appears under the nearest one.
  let pendingHeading = "";
  for (const block of home.tree.children) {
    if (block.type === "heading") pendingHeading = textOf(block);
    if (block.type !== "list") continue;

    visit(block, "link", (node) => {
      // This skips links to sections and to the course, and repeated links.
      if (!unlisted.delete(node.url)) return;
      if (pendingHeading) lines.push(`\n# ${pendingHeading}\n`);
      pendingHeading = "";

      const title = textOf(node);
      lines.push(`- ${link(title[0].toUpperCase() + title.slice(1), node.url)}`);
      const isDirectory = node.url.endsWith(HOME) && !pages.get(node.url)?.origin.endsWith(".md");
      if (isDirectory) nest((path) => dirname(path) === dirname(node.url));
    });
  }

  // mdBook renders only the pages that the sidebar lists.
  lines.push("\n# Appendix\n", "- [Other pages]()");
  nest((path) => !path.startsWith(SOURCE_DIR));
  lines.push("- [Source files]()");
  nest(() => true);
  return `${lines.join("\n")}\n`;
}
