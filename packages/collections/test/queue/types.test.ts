/** The compiler checks these tests. */
import { expectTypeOf, test } from "vitest";
import { openQueue, type Queue } from "../../src/queue/index.js";
import { manualStore } from "./support.js";

test("openQueue returns a Queue", async () => {
  const { db } = await manualStore();
  expectTypeOf(await openQueue<string>(db, "q")).toEqualTypeOf<Queue<string>>();
  expectTypeOf<Awaited<ReturnType<typeof openQueue>>>().toEqualTypeOf<Queue>();
});
