/** The compiler checks these tests. */
import { expectTypeOf, test } from "vitest";
import { type JobQueue, openQueue, type Queue, type StoredQueue } from "../../src/queue/index.js";
import { manualStore } from "./support.js";

test("openQueue returns a Queue, for which the deprecated names also stand", async () => {
  const { db } = await manualStore();
  expectTypeOf(await openQueue<string>(db, "q")).toEqualTypeOf<Queue<string>>();
  expectTypeOf<Awaited<ReturnType<typeof openQueue>>>().toEqualTypeOf<Queue>();
  expectTypeOf<JobQueue<string>>().toEqualTypeOf<Queue<string>>();
  expectTypeOf<StoredQueue<string>>().toEqualTypeOf<Queue<string>>();
});
