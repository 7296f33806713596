/** Runs the crash model on each backend, and shows that it finds each planted bug. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { seedFrom } from "@titan/bitcask/testing";
import { openQueue } from "@titan/collections/queue";
import { describe, expect, test } from "vitest";
import { range } from "../../../collections/test/queue/support.js";
import { CrashModel } from "./crash-model.js";
import { SITES } from "./crash-sites.js";

const FIRST_SEED = seedFrom(process.env, 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? (process.env["TITAN_SEED"] ? 1 : 2));

/** The build keeps the statements of the source as they are, so the bugs are planted in a copy of it. */
const PLANTED_BUGS = [
  {
    name: "a claim removes the job",
    before: "if (!await this.#lease()) return;",
    after:
      "if (!await this.#move(() => [])) return; this.#leasedAtMs = this.#context.clock.monotonicMs();",
    breaks: "no job is lost",
  },
  {
    name: "a job is written outside its transaction",
    before: "tx.put(key, value);",
    after: "await context.store.put(key, value);",
    breaks: "no job runs after a rollback",
  },
  {
    name: "a cancellation only frees the key",
    before: "if (unstarted !== void 0) removeHolder(context, tx, key, unstarted);",
    after: "if (unstarted !== void 0) tx.delete(context.keys.pointerKey(key));",
    breaks: "no cancelled job starts",
  },
  {
    name: "a job that is cancelled during an attempt is retried",
    before: "if (own.isCancelled && !isRenewal && to.length > 0) to = [];",
    after: "if (false);",
    breaks: "no cancelled job is retried",
  },
  {
    name: "a successor does not wait for a running job",
    before: "to = await this.#behind(started, move);",
    after: ";",
    breaks: "one job of a key runs at a time",
  },
];

describe.each(Object.entries(SITES))("on the %s", (_, start) => {
  test.each(range(RUNS).map((run) => FIRST_SEED + run))(
    "no job is lost, and none runs after a rollback (TITAN_SEED=%i)",
    async (seed) => {
      await expect(new CrashModel(openQueue, await start(), seed).run()).resolves.toBeUndefined();
    },
  );
});

test.each(PLANTED_BUGS)(
  "the crash model detects the planted bug: $name",
  async ({ before, after, breaks }) => {
    const file = new URL("../../../collections/dist/queue/index.js", import.meta.url);
    const parts = readFileSync(file, "utf8").split(before);
    expect(parts.length, before).toBe(2);
    // A data URL has no folder from which to resolve the imports.
    const urlOf = (name: string) =>
      JSON.stringify(pathToFileURL(createRequire(file).resolve(name)));
    const code = parts
      .join(after)
      .replaceAll(/"(\.\.\/index\.js|croner)"/g, (_, name: string) => urlOf(name));
    const planted = (await import(`data:text/javascript,${encodeURIComponent(code)}`)) as {
      openQueue: typeof openQueue;
    };
    const model = new CrashModel(planted.openQueue, await SITES["store"]!(), FIRST_SEED);
    await expect(model.run()).rejects.toThrow(breaks);
  },
);
