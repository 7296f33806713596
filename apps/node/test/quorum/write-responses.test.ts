/** The response to a put must not depend on stored values, since the caller may not read them. */
import type { PutRequest } from "@titan/proto";
import { expect, test } from "vitest";
import { quorumPut } from "../../src/calls/rpc/quorum-calls.js";
import type { Router } from "../../src/routing/router.js";
import { QuorumNodes, SCOPE } from "../support/quorum-nodes.js";

const NOTHING = new Uint8Array(0);
const key = Buffer.from("k");
const value = Buffer.from("online");

async function put(world: QuorumNodes, node: number, ttlMs: number, id: string) {
  const requestId = Buffer.from(id);
  const quorum = { level: 0, r: 0, w: 0, context: NOTHING, requestId, siblings: true } as const;
  const request: PutRequest = { key, value, keyspace: "carts", ttlMs, writeId: undefined, quorum };
  const router = { quorum: world.node(node).calls } as unknown as Router;
  const call = { keyspace: world.keyspace, writeId: undefined, limits: SCOPE };
  return (await quorumPut(router, request, call)).versions;
}

test.each(["", "id"])(
  "a put that has expired gets no context for an equal value (%s)",
  async (id) => {
    const world = await QuorumNodes.start();
    expect((await put(world, 4, 60_000, ""))?.context).toBeDefined();
    const pending = put(world, 1, 1, id);
    world.node(1).time.aheadMs = 10;
    expect(await pending).toEqual({ count: 1, siblings: [], context: undefined });
  },
);

test("a retry gets the context of its first attempt", async () => {
  const world = await QuorumNodes.start();
  const first = await put(world, 1, 60_000, "id");
  world.node(1).time.aheadMs = 10;
  expect(first?.context).toBeDefined();
  expect(await put(world, 1, 60_000, "id")).toEqual(first);
});

test("a put is not mistaken for a retry of a restored value", async () => {
  const world = await QuorumNodes.start();
  const saved = [{ value, writtenAtMs: 1, expiresAtMs: undefined }];
  await world.node(1).calls.restore(world.keyspace, key, saved, SCOPE);
  await expect(put(world, 1, 0, "restore 0")).rejects.toMatchObject({ code: "FIELD_INVALID" });
});
