import type { BlockedWork, ClusterStatus } from "@titan/client";
import { expect, test } from "vitest";
import { answerOf, balancerOf, THREE, withNodes, withReplicas } from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const DOWN = { n3: { reachable: false } };
const WITHOUT_N3 = withNodes(DOWN, withReplicas(DOWN));
const LEAVING = {
  ...withNodes({ n3: { state: "draining", replicas: 0 } }, WITHOUT_N3),
  replicationFactor: 2,
};
const LEVEL: BlockedWork = {
  kinds: ["feature-level"],
  cause: "feature level 12 waits for node n3",
  remedy: "restart or reconnect it",
  remedyKind: "restart",
};
const ROOM: BlockedWork = {
  kinds: ["drain"],
  cause: "the removal of node n3 waits for node n2, which needs disk space",
  remedy: "free some",
};
const WAIT = { kind: "wait", meaning: "waiting: node n3 is not responding" } as const;
const ACTIVITY = balancerOf({ plan: WAIT, blocked: [ROOM, LEVEL] });

async function run(command: string, cluster: ClusterStatus, balancer: ClusterStatus["balancer"]) {
  const client = testClient();
  client.nodeStatus = answerOf("n1", { ...cluster, balancer }).status;
  return titan([command], { client });
}

test("status has a row for each kind of blocked work", async () => {
  const { stdout } = await run("status", LEAVING, ACTIVITY);
  expect(stdout.match(/(?<=WAITING +)\S.*/g)).toEqual(
    [ROOM, LEVEL].map(({ cause, remedy }) => `${cause}: ${remedy}`),
  );
  expect(stdout).toContain("6 shards with a replica down");
});

test("doctor gives the remedy for a removal that is stuck", async () => {
  const moving = balancerOf({ plan: { kind: "step", meaning: "add learner" } });
  expect((await run("doctor", LEAVING, moving)).stdout).toContain("No action is needed");
  const { stdout } = await run("doctor", LEAVING, ACTIVITY);
  expect(stdout).not.toContain("No action is needed");
  expect(stdout).toContain("its replicas have yet to be rebuilt");
  expect(stdout).toContain("→ Free some.");
  expect(stdout).toContain("- Feature level 12 waits for node n3.");
});

test("blocked work alone does not change the exit code of doctor", async () => {
  expect((await run("doctor", THREE, balancerOf({ plan: WAIT, blocked: [ROOM] }))).code).toBe(0);
});

test("doctor omits an outdated 'everything is in its place' message while a node is down", async () => {
  const { stdout } = await run("doctor", WITHOUT_N3, THREE.balancer);
  expect(stdout).not.toContain("in its place");
});
