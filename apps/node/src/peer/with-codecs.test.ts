import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { z } from "zod";
import { json, peerCall } from "./peer-call.js";
import { withCodecs } from "./peer-network.js";

test("a peer call's handler may return a promise from another JavaScript realm", async () => {
  const call = peerCall(1, "count", "plain", json(z.number()), json(z.number()));
  const handler = withCodecs(call, () => runInNewContext("Promise.resolve(7)") as Promise<number>);
  const answer = await handler(1, Buffer.from("0"), { timeoutMs: 1_000 });
  expect(call.answer.decode(answer)).toBe(7);
});
