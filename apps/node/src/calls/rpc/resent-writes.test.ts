import { expect, test } from "vitest";
import { ResentWrites } from "./resent-writes.js";

test("only an identical request shares a result, until newer results displace it", async () => {
  const writes = new ResentWrites();
  let runs = 0;
  const send = async (id: string, body: string, bytes = 0) =>
    (
      await writes.once([id], Buffer.from(body), async () => [new Uint8Array(bytes), `${++runs}`])
    )[1];
  const results = [send("a", "x"), send("a", "x"), send("a", "y"), send("b", "x")];
  expect(await Promise.all(results)).toEqual(["1", "1", "2", "3"]);
  expect(await send("a", "x")).toBe("1");
  await send("c", "x", 4 * 1024 * 1024);
  expect(await send("a", "x")).toBe("5");
});
