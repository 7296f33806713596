import { expect, onTestFinished, test, vi } from "vitest";
import { Bitcask } from "../src/index.js";
import { MemoryFileSystem } from "../src/testing/index.js";

test("a further store allocates little, since a node may have a thousand", async () => {
  const open = async () => {
    const db = await Bitcask.open("/db", { ports: { fileSystem: new MemoryFileSystem() } });
    onTestFinished(() => db.close());
    await db.put("key", "value");
  };
  await open();
  let bytes = 0;
  for (const type of [Int32Array, Float64Array]) {
    const counting = new Proxy(type, {
      construct(target, [length, ...rest]) {
        if (typeof length === "number") bytes += length * target.BYTES_PER_ELEMENT;
        return Reflect.construct(target, [length, ...rest]);
      },
    });
    vi.stubGlobal(type.name, counting);
  }
  onTestFinished(() => void vi.unstubAllGlobals());
  await open();
  expect(bytes).toBeGreaterThan(0);
  expect(bytes).toBeLessThan(256 * 1024);
});
