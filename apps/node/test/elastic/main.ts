/**
 * Three nodes become five, all are restarted in turn, and two leave, while callers work without
 * pause. No call may fail, and in the end every node must return every write.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Ledger } from "@titan/testkit/history";
import { assertLedger, increment, measured, phase, scanAll } from "../harness/load.js";
import { readFlags, within } from "../harness/suite.js";
import { runTrial, type Trial, untilSettled, type Workload } from "../harness/trial.js";

// `seconds` is how long the load runs before and after the changes. Each caller has its own keys.
const flags = readFlags({ seconds: 10, callers: 8, keys: 400, shards: 16 });

const SETTLED = { timeoutMs: 180_000, isBalanced: true };
const GETS_AT_ONCE = 64;

/** Each caller writes a key, reads it back and increments its counter. */
function ownKeys(trial: Trial): Workload {
  const client = trial.connect({ timeoutMs: 10_000 });
  const readers = trial.connectToEach({ timeoutMs: 10_000 });
  const ledger = new Ledger();
  return {
    steps: Array.from({ length: flags.callers }, (_, caller) => async (round: number) => {
      const [key, value] = [`load-${caller}-${round % flags.keys}`, `${caller}.${round}`];
      await measured(client.put(key, value));
      ledger.record(key, value);
      assert.equal(await measured(client.get(key)), value, `${key} was not read back`);
      await increment(client, `counter-${caller}`, ledger);
    }),
    async verify() {
      for (const [at, reader] of readers.entries()) {
        const get = async (key: string) => [key, await reader.get(key)] as const;
        const found = [];
        for (const keys = ledger.keys(); keys.length > 0;)
          found.push(...(await Promise.all(keys.splice(0, GETS_AT_ONCE).map(get))));
        assertLedger(ledger, found, `node${at + 1}`);
        assertLedger(ledger, await scanAll(reader, ""), `a scan through node${at + 1}`);
      }
    },
  };
}

const topology = { nodes: 3, shards: flags.shards, verbose: flags.verbose };
await runTrial("No call failed, nothing lost.", topology, async (trial) => {
  const { cluster, leavers } = trial;
  const operator = trial.connect();
  await untilSettled(operator, 3, SETTLED);
  await trial.run([ownKeys(trial)], async () => {
    await phase("three nodes", () => sleep(flags.seconds * 1000));
    await phase("two nodes join", async () => {
      while (cluster.nodes.length < 5) await cluster.join();
      await untilSettled(operator, 5, SETTLED);
    });
    await phase("every node is restarted", async () => {
      for (const { id, process } of cluster.nodes) {
        const { code, signal } = await process.terminate();
        assert.equal(code, 0, `${id} ended with ${signal ?? code}`);
        process.start();
        await process.listening();
        await untilSettled(operator, 5, SETTLED);
      }
    });
    await phase("two nodes leave", async () => {
      for (const node of cluster.nodes.slice(3)) leavers.add(node);
      for (const { id } of leavers) await operator.admin.leave(id);
      await untilSettled(operator, 3, SETTLED);
      for (const { id, process } of leavers) {
        const { code, signal } = await within(process.ended(), SETTLED.timeoutMs, `${id} to exit`);
        assert.equal(code, 0, `${id}, which left, ended with ${signal ?? code}`);
      }
    });
    await phase("three nodes again", () => sleep(flags.seconds * 1000));
  });
});
