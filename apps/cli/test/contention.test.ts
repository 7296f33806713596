import type { NodeStatus } from "@titan/client";
import { diagnose } from "@titan/client/doctor";
import { expect, test } from "vitest";
import { contentionJson, contentionRows } from "../src/commands/contention-status.js";
import { answerOf, withNodes } from "./cluster-of-three.js";

const { status: old } = answerOf("n1", withNodes({})) as { status: NodeStatus };
const spot = { shard: 3, keyspace: "app", collection: "stock", conflicts: 1, waits: 900 };
const keys = [{ ...spot, key: Buffer.from("a\n\u001b[2J") }];
const status = { ...old, contention: { spots: [spot], keys, missingNodes: ["n3"] } };

test("status escapes hot keys, and names the nodes whose counts are missing", () => {
  const place = "1 conflict, 900 waits on shard 3, keyspace app, collection stock";
  expect(contentionRows(status, true)).toEqual([
    ["contention", place],
    ["hot key", `${place}: a\\n\\x1b[2J`],
    ["", "without the counts of n3"],
  ]);
  expect(contentionJson(status)).toMatchObject({ keys: [{ key: "a\n\u001b[2J" }] });
});

test("a starting node that cannot report hot keys is not shown as having none", () => {
  expect(contentionRows(old, false)).toEqual([]);
  expect(contentionRows(old, true)).toEqual([["hot keys", expect.stringContaining("unknown")]]);
});

test("doctor names a contended collection without a new warning or problem", () => {
  const { findings, causes } = diagnose([{ kind: "status", status }]);
  expect(causes).toEqual(diagnose([{ kind: "status", status: old }]).causes);
  expect(findings.map(({ meaning }) => meaning).join()).toContain(
    "collection stock in keyspace app on shard 3",
  );
});
