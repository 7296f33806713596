import { createRequire } from "node:module";
import { join } from "node:path";

const manifest = createRequire(import.meta.url).resolve("@titan/collections/package.json");
export const SOURCE = join(manifest, "../src");

/** Deliberate bugs in live queries, each with the rule that the histories find broken. */
export const LIVE_BUGS = [
  {
    name: "a page is read in two parts",
    file: "records/live/live-page.ts",
    before:
      "const result = await pageReader(context, scope, target)({ ...plan, options }, wanted);",
    after: `
      const read = pageReader(context, scope, target);
      const head = await read({ ...plan, options }, { after: undefined, limit: 1, kind: "page" });
      const rest = { after: head.last, limit: limit - 1, kind: "page" };
      const second = head.last && (await read({ ...plan, options, after: head.last }, rest));
      const result = second ? { ...head, rows: [...head.rows, ...second.rows], last: second.last } : head;`,
    breaks: "every page was once stored",
  },
  {
    name: "views are not read again after a gap in the watch",
    file: "records/live/collection-watch.ts",
    before: "this.#readSets.onChange(this.#context.layout.definitionKey, true);",
    after: "",
    breaks: "the last page is current",
  },
  {
    name: "a function misses the change of a record on its page",
    file: "records/live/noted-reads.ts",
    before: "reads.addKey(fetchPrefix + value);",
    after: ";",
    breaks: "the last page is current",
  },
  {
    name: "a function's value mixes two instants",
    file: "records/live/live-run.ts",
    before: "get: async (key) => (await keyLimit.read(tx, [key]))[0],",
    after: `get: (key) => tx.get(key).then(() => this.#site.store.transaction((own) => own.get(key), { independent: true })),`,
    breaks: "every page was once stored",
  },
  {
    name: "a merge returns a record twice",
    file: "records/plans/merged-plans.ts",
    before: 'isOnArray && !isUnique ? "any" : "each"',
    after: '"each"',
    breaks: "every page was once stored",
  },
] as const;
