import type { ClusterNodeStatus, ClusterStatus } from "@titan/client";
import { expect, test, vi } from "vitest";
import type { CliPorts } from "../src/ports.js";
import { PAUSED, THREE } from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

function clusterOf(ordinals: number[], first: Partial<ClusterNodeStatus> = {}): ClusterStatus {
  const model = THREE.nodes[0] as ClusterNodeStatus;
  const nodes = ordinals.map((n) => ({ ...model, nodeId: `kv-1-${n}`, ...(n === 0 && first) }));
  return { ...THREE, nodes };
}

const FIVE = clusterOf([0, 1, 2, 3, 10]);
const failure = (code: string, fields = {}): Error =>
  Object.assign(new Error("it failed"), { code, outcome: "not-applied", metadata: {}, ...fields });

/** The cluster takes the next of `views` whenever the command sleeps. */
function stage(views: (ClusterStatus | undefined)[], ports: Partial<CliPorts> = {}) {
  const client = testClient();
  client.cluster = views.shift();
  const leave = vi.spyOn(client.admin, "leave").mockResolvedValue(undefined as never);
  let nowMs = 0;
  const schedule = (delayMs: number, callback: () => void) => {
    const turn = setImmediate(() => {
      nowMs += delayMs;
      client.cluster = views.shift() ?? client.cluster;
      callback();
    });
    return () => clearImmediate(turn);
  };
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs, schedule };
  const run = (...words: string[]) =>
    titan(["scale-down", "kv-1", ...words, "--wait=2s"], { client, ports: { clock, ...ports } });
  return { client, leave, run };
}

test("scale-down removes the highest-numbered nodes, even if the cluster is briefly unavailable", async () => {
  const { leave, run } = stage([undefined, FIVE, clusterOf([0, 1, 2, 3]), clusterOf([0, 1, 2])]);
  leave.mockRejectedValueOnce(failure("CLIENT_UNAVAILABLE"));
  const { code, stdout } = await run("3");
  expect([code, stdout]).toEqual([0, "OK: Removed kv-1-3, kv-1-10\n"]);
  expect(leave.mock.calls.map(([id]) => id)).toEqual(["kv-1-3", "kv-1-10", "kv-1-3"]);
});

test.each([
  ["--allow-fewer-replicas", "2", FIVE],
  ["positive integer", "0", FIVE],
  ["kv-1-0 would remain", "3", clusterOf([0, 1, 2, 3], { reachable: false })],
  ["balancer is paused", "3", { ...FIVE, balancer: PAUSED }],
  ["no node is named kv-1-NUMBER", "3", THREE],
])("scale-down is refused with the message '%s'", async (message, count, cluster) => {
  const { leave, run } = stage([cluster]);
  const { code, stderr } = await run(count);
  expect(stderr).toContain(message);
  expect([code, leave.mock.calls]).toEqual([2, []]);
});

test("scale-down fails while surplus nodes remain, and ignores faults if no node has to leave", async () => {
  expect((await stage([FIVE]).run("1", "--allow-fewer-replicas")).code).toBe(7);
  expect((await stage([clusterOf([0, 1, 2], { reachable: false })]).run("3")).code).toBe(0);
});

test("rejected credentials end the wait", async () => {
  const { client, leave, run } = stage([FIVE]);
  leave.mockRejectedValue(failure("CLIENT_REFUSED", { reason: "PERMISSION_DENIED" }));
  expect((await run("3")).code).toBe(1);
  const rejection = failure("CLIENT_REFUSED", { reason: "UNAUTHENTICATED" });
  const status = vi.spyOn(client, "status").mockRejectedValue(rejection);
  expect((await run("3")).code).toBe(1);
  expect(status).toHaveBeenCalledOnce();
});

test.each([
  ["no surplus pod exists", "kv-1-2.test", "ENOTFOUND", 0],
  ["a surplus pod exists", "kv-1-4.test", "ENOTFOUND", 7],
  ["DNS fails", "", "EAI_AGAIN", 7],
])(
  "without a majority, a DNS lookup under --domain decides the exit code when %s",
  async (_name, existing, code, exitCode) => {
    const lookupHost = async (host: string): Promise<void> => {
      if (host !== existing) throw failure(code);
    };
    const { run } = stage([{ ...FIVE, metaLeader: undefined }], { lookupHost });
    expect((await run("3", "--domain=test")).code).toBe(exitCode);
  },
);

test.each([
  ["3", 0],
  ["2", 1],
])("keeping %s nodes warns %i times of fewer replicas", async (count, times) => {
  const { run } = stage([FIVE, FIVE, clusterOf([0, 1])]);
  const { code, stderr } = await run(count, "--allow-fewer-replicas");
  expect([code, stderr.split("only 2 replicas instead of 3").length - 1]).toEqual([0, times]);
});
