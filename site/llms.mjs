/** For coding assistants: each page as Markdown beside its HTML, and an llms.txt that lists them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { listContents } from "../scripts/docs/contents.mjs";
import { readManifest } from "../scripts/release/published.mjs";
import { ROOT } from "../scripts/toolchain.mjs";
import { BASE, DIST, PROJECT, pageOf, writePages } from "./pages.mjs";

/** With the site's origin, the links also work in a copy of the text. */
const ADDRESS = (process.env.SITE_ORIGIN ?? "") + BASE;

export function writeForAssistants() {
  writePages(DIST, ADDRESS);
  const text = `# Titan

> ${readManifest(ROOT).description}

This is the manual of version ${PROJECT.version}. The [overview](${ADDRESS}index.md) has a first program and the main limits.
Each package includes the guides of its own version, starting at \`node_modules/@titan/NAME/docs/README.md\`.

${listContents((source) => ADDRESS + pageOf(source))}`;
  writeFileSync(join(DIST, "llms.txt"), text);
}
