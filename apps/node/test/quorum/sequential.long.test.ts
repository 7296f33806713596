import assert from "node:assert/strict";
import { SeededRandom } from "@titan/bitcask/testing";
import { expect, it } from "vitest";
import { QuorumNodes } from "../support/quorum-nodes.js";

const seed = Number(process.env["TITAN_SEED"] ?? 1);

it(`leaves no sibling in 20,000 sequential writes through changing nodes (TITAN_SEED=${seed})`, async () => {
  const random = new SeededRandom(seed);
  const world = await QuorumNodes.start();
  for (let at = 0; at < 20_000; at += 1) {
    // The write and the read each miss a different random node.
    const pick = () => {
      const away = random.nextInt(5);
      world.isolated = [1 + away];
      return world.node(1 + ((away + 1 + random.nextInt(4)) % 5));
    };
    if (at % 5_000 === 4_999) await world.restart(1 + random.nextInt(3));
    if (at % 1_000 === 0) world.change({ type: "fence-quorum" }, [1 + random.nextInt(5)]);
    const written = await pick().put("k", String(at));
    assert.equal(written.siblings.length, 1);
    assert.deepEqual(await pick().values("k"), [String(at)]);
    world.clock.advance(10);
  }
  // One actor per holder, and one per crash.
  expect(world.node(1).record("k")?.context.size).toBeLessThanOrEqual(3 + 4);
}, 300_000);
