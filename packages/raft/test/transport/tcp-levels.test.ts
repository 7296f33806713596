import { afterEach, expect, test } from "vitest";
import { toNodeId } from "../../src/core/index.js";
import { until } from "./support/raw-peer.js";
import { TcpNode } from "./support/tcp-node.js";

const B = toNodeId(2);
const FRAME = Buffer.from("x");
const nodes: TcpNode[] = [];

afterEach(async () => {
  for (const node of nodes.splice(0)) await node.transport.close();
});

/** `a` dials `b`, which states `level`. */
async function pair(level: number | undefined, minPeerLevel: () => number, peerId = 2) {
  const a = await TcpNode.start({ minPeerLevel }, 1);
  const b = await TcpNode.start({ level }, peerId);
  nodes.push(a, b);
  a.transport.setPeer(B, b.address);
  await until(() => a.states.length + a.faults.length > 0);
  return { a, b };
}

test.each([
  [undefined, 0],
  [12, 12],
  [255, 12],
])("a peer of level %s is sent frames if the minimum is %i", async (level, minimum) => {
  const { a, b } = await pair(level, () => minimum);
  a.transport.send(B, FRAME);
  await until(() => b.frames.length === 1);
  expect(a.faults).toEqual([]);
});

test.each([undefined, 11])("a peer of level %s gets neither frames nor streams", async (level) => {
  const { a } = await pair(level, () => 12);
  expect([a.states, a.faults]).toEqual([[], ["peer-too-old"]]);
  expect(a.transport.whyDown(B)).toContain(`it states level ${level ?? 0}, below 12`);
  expect(a.transport.send(B, FRAME)).toBe(false);
  await expect(a.transport.openStream(B, FRAME)).rejects.toMatchObject({
    code: "RAFT_TRANSPORT_UNREACHABLE",
  });
});

test("a connection carries no more frames once the minimum has risen above its level", async () => {
  let minimum = 0;
  const { a } = await pair(0, () => minimum);
  minimum = 12;
  expect(a.transport.send(B, FRAME)).toBe(false);
  a.clock.advance(1_000);
  await until(() => a.states.includes("2:down"));
});

test("a wrong node is reported as that, whatever its level", async () => {
  const { a } = await pair(0, () => 12, 3);
  expect(a.faults).toEqual(["wrong-node"]);
});

test.each([-1, 1.5, 256])("the level %d is refused", async (level) => {
  await expect(TcpNode.start({ level })).rejects.toThrow(RangeError);
});
