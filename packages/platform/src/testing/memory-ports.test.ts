import assert from "node:assert/strict";
import { test } from "vitest";
import { createMemoryPorts } from "./memory-ports.js";
import { SeededRandom } from "./seeded-random.js";

test("an in-memory file matches a plain array after writes and truncations across pages", async () => {
  const random = new SeededRandom(1);
  const { fileSystem, clear } = createMemoryPorts(() => Promise.resolve());
  const file = await fileSystem.open("/file", "create-exclusive");
  const model = Buffer.alloc(100_000);
  const place = (): number => Math.max(0, random.nextInt(4) * 16_384 + random.nextInt(3) - 1);
  let size = 0;
  for (let step = 1; step < 256; step++) {
    const at = place();
    if (random.nextInt(3) === 0) {
      await file.truncate(at);
      model.fill(0, at);
      size = at;
    } else {
      const chunk = Buffer.alloc(1 + place(), step);
      file.writeSync(chunk, at);
      size = Math.max(size, at + chunk.copy(model, at));
    }
    const [from, into] = [place(), Buffer.alloc(model.length, 255)];
    assert.deepEqual(into.subarray(0, file.readSync(into, from)), model.subarray(from, size));
  }
  clear();
  assert.equal(await file.size(), 0);
});
