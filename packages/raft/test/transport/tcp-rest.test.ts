import { afterEach, expect, test } from "vitest";
import { toNodeId } from "../../src/core/index.js";
import { until } from "./support/raw-peer.js";
import { TcpNode } from "./support/tcp-node.js";

const B = toNodeId(2);
const BEAT_MS = 1_000;
const REST_BEATS = 20;
const BYTES = { beat: 8, rest: 12 };
const nodes: TcpNode[] = [];

afterEach(async () => {
  for (const node of nodes.splice(0)) await node.transport.close();
});

const sent = (node: TcpNode): number => node.transport.stats().bytesSent;
const heard = (node: TcpNode): number => node.transport.stats().bytesReceived;

async function beat(node: TcpNode, times = 1): Promise<void> {
  for (let count = 0; count < times; count += 1) {
    node.clock.advance(BEAT_MS);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** The only connection is the one that `a` has dialled. */
async function restingPair() {
  const policy = { restMs: REST_BEATS * BEAT_MS };
  const a = await TcpNode.start({ restMs: () => policy.restMs }, 1);
  const b = await TcpNode.start({}, 2);
  nodes.push(a, b);
  a.transport.setPeer(B, b.address);
  await until(() => a.states.length === 1);
  const before = heard(a);
  await beat(a);
  await until(() => heard(a) === before + BYTES.rest);
  return { a, b, policy };
}

test("an idle connection pauses its keep-alives, and renews the pause when it ends", async () => {
  const { a, b } = await restingPair();
  const [fromA, fromB] = [sent(a), sent(b)];
  for (const node of [a, b]) await beat(node, REST_BEATS);
  expect([sent(a), sent(b)]).toEqual([fromA, fromB]);
  await beat(a);
  await until(() => sent(b) === fromB + BYTES.rest);
  expect([a.states, a.faults, b.faults]).toEqual([["2:up"], [], []]);
});

test("both ends disconnect a peer that stays silent after a keep-alive pause", async () => {
  const { a, b } = await restingPair();
  await beat(b, REST_BEATS + 2 + 5);
  expect(b.faults).toEqual(["peer-silent"]);
  await until(() => a.states.includes("2:down"));
});

test("sending a frame ends the keep-alive pause at both ends", async () => {
  const { a, b } = await restingPair();
  a.transport.send(B, Buffer.from("x"));
  await until(() => b.frames.length === 1);
  const before = sent(b);
  await beat(b);
  expect(sent(b)).toBe(before + BYTES.beat);
});

test("a peer whose keep-alives are paused gets the normal timeout once it is monitored", async () => {
  const { a, policy } = await restingPair();
  policy.restMs = 0;
  await beat(a, 5);
  expect(a.faults).toEqual(["peer-silent"]);
});

test("a peer that reconnects ends the keep-alive pause, since it may have rebooted", async () => {
  const { a, b } = await restingPair();
  b.transport.setPeer(toNodeId(1), a.address);
  await until(() => b.states.length === 1);
  await until(() => heard(b) >= BYTES.rest + BYTES.beat);
  const before = sent(b);
  await beat(b);
  expect(sent(b)).toBe(before + 2 * BYTES.beat);
});
