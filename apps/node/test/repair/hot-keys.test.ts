import { write } from "@titan/versions";
import { expect, test } from "vitest";
import { HOLDERS, keyOf, Rig, ROUND_MS, TOMBSTONE, VALUE } from "./rig.js";

test("a key whose hint changes during every delivery does not block tombstone collection", async () => {
  const rig = new Rig();
  const [hot, deleted] = [keyOf("hot"), keyOf("deleted")];
  await rig.store(HOLDERS, [deleted], TOMBSTONE);
  await rig.run(ROUND_MS - 2_000);
  let record = VALUE;
  const rewrite = (): Promise<void> => {
    record = write(record, record.context, "a", record.siblings[0]!.value);
    return rig.node(1).quorum.parts.local.hint(2, hot, record);
  };
  rig.onMessage = ({ method }) => method === "quorumStore" && rewrite();
  await rewrite();
  await rig.run(4_000);
  expect(rig.node(1).quorum.hints.count).toBe(1);
  expect(rig.values(deleted)).toEqual(["-", "-", "-", "-"]);
});
