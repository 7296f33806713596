/** The sidebar has the sections and the order of docs/README.md. Unlisted pages join their folder. */
import { posix } from "node:path";
import { filesIn, PAGES, readPage } from "./pages.mjs";

function itemOf(page) {
  const title = /^# (.+)$/m.exec(readPage(page))?.[1];
  if (title === undefined) throw new Error(`${page} has no title`);
  return {
    text: title.replaceAll(/[`\\]/g, ""),
    link: `/${page.replace(/(\/)index\.md$|^index\.md$|\.md$/, "$1")}`,
  };
}

export function sidebar() {
  const pages = filesIn(PAGES, ".md");
  const placed = new Map();
  const place = (page, parent) => {
    if (placed.has(page)) return;
    const item = itemOf(page);
    parent.collapsed ??= true;
    parent.items ??= [];
    parent.items.push(item);
    placed.set(page, { item, parent });
  };
  const start = { text: "Getting started", collapsed: false };
  const api = { text: "TypeScript API" };
  place("index.md", start);
  const sections = readPage("contents.md")
    .split(/^## /m)
    .map((text, index) => {
      const section = index === 0 ? start : { text: text.split("\n")[0] };
      for (const [, page] of text.matchAll(/\]\(\/([^)#]+\.md)/g)) place(page, section);
      return section;
    });
  for (const page of pages.filter((one) => one !== "api/index.md")) {
    const folder = posix.dirname(page);
    const index = placed.get(`${folder}/index.md`);
    const sibling = [...placed].find(([other]) => posix.dirname(other) === folder)?.[1];
    place(page, page.startsWith("api/") ? api : (index?.item ?? sibling?.parent ?? start));
  }
  api.items.sort((a, b) => a.text.localeCompare(b.text));
  return [...sections, api];
}
