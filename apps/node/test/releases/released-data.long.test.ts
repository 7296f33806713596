/** What a release has written opens, whole, in this one: a store for each shard, the Raft log, the cluster's map. */
import { TitanClient } from "@titan/client";
import { describe, expect, test } from "vitest";
import { withNodes } from "../cluster/support/nodes.js";
import { unpackRelease } from "../support/released-data.js";
import { RELEASES } from "./recording.mjs";

describe.each(RELEASES)("a node with the data of release $version", ({ commit: release }) => {
  test.each([
    ["stopped", "value 1", 5],
    ["killed", "written after a restart", 6],
  ] as const)("that was %s has every key, and keeps working", (end, one, counter) =>
    withNodes(async (nodes) => {
      await unpackRelease(release, end, nodes.dataDir("n1"));
      for (const start of ["first", "second"]) {
        const node = await nodes.start({ nodeId: "n1" });
        const client = new TitanClient({ endpoints: [node.address], timeoutMs: 30_000 });
        expect(await client.expire("key-2", 3_600_000)).toBe(true);
        const values = Array.from({ length: 300 }, (_, at): string | undefined => `value ${at}`);
        values[1] = start === "first" ? one : "written today";
        values[7] = undefined;
        expect(await client.getMany(values.map((_, at) => `key-${at}`))).toEqual(values);
        expect((await client.get("large"))?.length).toBe(100_000);
        expect(await client.get("long-lived")).toBe("here");
        expect(await client.get("short-lived")).toBeUndefined();
        expect(await client.keyspace("sessions").get("ada")).toBe("logged in");
        expect(await client.increment("counter", 0)).toMatchObject({ value: counter });
        await client.put("key-1", "written today");
        await client.close();
        await node.close();
      }
    }),
  );
});
