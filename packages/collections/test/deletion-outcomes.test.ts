/** A later write runs a step of a deletion, so two of its steps can fail at once. */

import { expect, test } from "vitest";
import { openCollection } from "../src/index.js";
import { openStore } from "./open-store.js";

test.each([0, 1])(
  "a bulk deletion has an unknown outcome if its transaction %i has an unknown outcome",
  async (uncertain) => {
    const { db } = await openStore();
    await (await openCollection(db, "c", { key: "id" })).put({ id: 1 });
    const view = db.view({ values: "string" });
    const transaction = view.transaction.bind(view);
    const steps: ((error: Error) => void)[] = [];
    const items = await openCollection({ view: () => view }, "c", { key: "id" });
    view.transaction = (work, options) =>
      options?.timeoutMs === 99_999
        ? new Promise((_, reject) => steps.push(reject))
        : transaction(work, options);
    const deletion = items.clear({ timeoutMs: 99_999 }).catch((error) => error.outcome);
    const write = items.put({ id: 1 });
    await expect.poll(() => steps.length, { timeout: 30_000 }).toBe(2);
    for (const [at, fail] of steps.entries()) {
      const outcome = at === uncertain ? "unknown" : "not-applied";
      fail(Object.assign(new Error("no answer"), { outcome }));
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(await deletion).toBe("unknown");
    await write;
  },
);
