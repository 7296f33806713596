/** The named sessions of `recorders/sessions.ts`. */
import { Bitcask } from "@titan/bitcask";
import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import {
  FORGOTTEN_STAMP_KEY,
  largeAnswerKey,
  namedSessionKey,
} from "../../src/shard/state/system-keys.js";
import { withNodes } from "../cluster/support/nodes.js";
import { contents } from "../standby/sites.js";
import { firstStoreOf } from "../testing/support/first-store.js";
import { ports, unpackAtItsTime } from "./recorded-time.js";
import { connectByContract, writeInSession } from "./recorders/sessions.js";
import { type Recording, releasesWith } from "./recording.mjs";

const NAMES = ["forgotten", "logged", "stored"] as const;

type Sessions = Recording & Record<(typeof NAMES)[number], { id: string; answers: object }>;

const idOf = ({ id }: { id: string }) => Buffer.from(id, "hex");

async function expectRecords(dataDir: string, recorded: Sessions): Promise<void> {
  await using store = await Bitcask.open(await firstStoreOf(dataDir, 0), { readOnly: true });
  for (const name of NAMES) {
    const id = idOf(recorded[name]);
    for (const key of [namedSessionKey(id), largeAnswerKey(id, 2)])
      expect(store.has(key), name).toBe(name === "stored");
  }
  expect(store.has(FORGOTTEN_STAMP_KEY)).toBe(true);
}

test.each(releasesWith("sessions"))(
  "a node of release $version applies no write of a named session twice",
  ({ commit }) =>
    withNodes(async (nodes) => {
      const recorded = unpackAtItsTime<Sessions>(`${commit}-sessions`, nodes.dataDir("."));
      await expectRecords(nodes.dataDir("n1"), recorded);
      const { address } = await nodes.start({ nodeId: "n1", ports });
      await using client = new TitanClient({ endpoints: [address], timeoutMs: 60_000 });
      const counters = Object.fromEntries(NAMES.map((name) => [`${name}/counter`, "1"]));
      expect(await contents(client)).toEqual(counters);

      using byContract = connectByContract(address);
      const repeat = (name: (typeof NAMES)[number]) =>
        writeInSession(byContract, idOf(recorded[name]), name);
      expect(await repeat("stored")).toEqual(recorded.stored.answers);
      expect(await repeat("logged")).toEqual(recorded.logged.answers);
      await expect(repeat("forgotten")).rejects.toThrow("session");
      expect(await contents(client)).toEqual(counters);

      // The first of these puts has skipped the keyspace's default TTL.
      const cache = client.keyspace("cache");
      for (const name of NAMES) {
        const lasting = await cache.getEntry(`${name}/lasting`);
        expect([lasting?.value, lasting?.ttlMs]).toEqual(["1", undefined]);
        const expiring = await cache.getEntry(`${name}/expiring`);
        expect([expiring?.value, expiring?.ttlMs]).toEqual(["2", expect.any(Number)]);
      }
    }),
);
