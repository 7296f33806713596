/** Nodes take turns as the coordinator of scans, unless they turn scans away. */
import { ScanResponse } from "@titan/proto";
import { expect, test } from "vitest";
import { STATUS } from "../src/transport/failure-mapping.js";
import { clusterMap } from "./fakes/cluster-map.js";
import { FakeTransport, failure, zeroes } from "./fakes/fake-transport.js";
import { clientOf } from "./fakes/harness.js";
import { NodeLikeClock, settle } from "./fakes/timers.js";

const SCANS_PER_NODE = 64;

/** A client that has just begun to send its scans to n2. A scan of `pages` takes a stream each. */
async function atSecondNode() {
  const transport = new FakeTransport();
  transport.map = () => clusterMap({ leaders: [1, 2, 3] });
  const state = { refusing: "", pages: 1, asked: [] as string[] };
  transport.pages = async function* (address) {
    state.asked.push(address.slice(0, 2));
    if (address === state.refusing) throw failure(STATUS.UNAVAILABLE, "NO_LEADER");
    const left = Math.max(0, --state.pages);
    const cursor = left === 0 ? new Uint8Array(0) : Uint8Array.of(left);
    yield ScanResponse.fromPartial({ entries: [{ key: Buffer.from("a") }], cursor });
  };
  const ports = { transport, clock: new NodeLikeClock(), random: zeroes };
  const client = clientOf(["n1:7420"], {}, ports);
  const scan = async (times: number): Promise<string[]> => {
    for (let done = 0; done < times; done += 1) {
      for await (const { key } of client.scan()) expect(key).toBe("a");
      await settle();
    }
    return state.asked.splice(0);
  };
  expect((await scan(SCANS_PER_NODE + 1)).at(-1)).toBe("n2");
  return { state, scan };
}

test("a node that refuses a scan is skipped until the rotation of nodes reaches it again", async () => {
  const { state, scan } = await atSecondNode();
  state.refusing = "n2:7420";
  expect(await scan(4)).toEqual(["n2", "n1", "n1", "n1", "n1"]);
  state.refusing = "";
  const later = await scan(3 * SCANS_PER_NODE);
  expect([...new Set(later)]).toEqual(["n1", "n3", "n2"]);
});

test("a scan is not retried on the node that refused it", async () => {
  const { state, scan } = await atSecondNode();
  state.refusing = "n2:7420";
  state.pages = 2;
  expect(await scan(1)).toEqual(["n2", "n1", "n1"]);
});
