/** Members that use `@titan/raft` are upgraded from the last release one at a time, and rolled back. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { freeAddress } from "@titan/platform";
import * as checkout from "@titan/raft";
import { expect, onTestFinished, vi } from "vitest";
import { checkoutOf, lastRelease } from "./install-release.mjs";
import { testWith } from "./release-test.js";

type Library = typeof checkout;

const IDS = [1, 2, 3];
const PATIENCE = { timeout: 60_000, interval: 20 };
/** A member that stops may cause these. */
const ORDINARY = ["cut-short", "displaced", "peer-silent", "handshake-timeout"];

testWith(lastRelease())(
  "a group commits with every mix of releases, and only upgraded members share connections",
  { timeout: 300_000 },
  async () => {
    const entry = join(checkoutOf(lastRelease()), "packages/raft/dist/index.js");
    const released = (await import(pathToFileURL(entry).href)) as Library;
    const root = mkdtempSync(join(tmpdir(), "titan-raft-release-"));
    const peers = { 1: await freeAddress(), 2: await freeAddress(), 3: await freeAddress() };
    const faults = new Set<string>();
    const members = new Map<number, Awaited<ReturnType<typeof open>>>();
    onTestFinished(async () => {
      for (const { opened } of members.values()) await opened.close();
      rmSync(root, { recursive: true });
    });

    async function open(nodeId: number, library: Library) {
      const directory = join(root, String(nodeId));
      const listen = peers[nodeId as 1];
      const observer = { onFault: (fault: string) => void faults.add(fault) };
      const init = { nodeId, directory, listen, cluster: "mixed", peers };
      const opened = await library.openHost(init, { transport: { observer } });
      const applied: string[] = [];
      const stateMachine: checkout.StateMachine = {
        kind: "in-memory",
        apply: (commands) => {
          for (const { data } of commands) applied.push(Buffer.from(data).toString());
          return commands.map(() => undefined);
        },
        snapshot: () => [],
        restore: () => Promise.resolve(),
      };
      const founders = { voters: IDS };
      const group = await opened.host.openGroup({ group: 1, stateMachine, founders });
      return { opened, group, applied, isUpgraded: library === checkout };
    }

    async function expectWorking(command: string): Promise<void> {
      await vi.waitFor(async () => {
        const leader = [...members.values()].find(({ group }) => group.role === "leader");
        await leader!.group.propose(Buffer.from(command));
      }, PATIENCE);
      await vi.waitFor(() => {
        for (const [id, { opened, applied, isUpgraded }] of members) {
          expect(applied).toContain(command);
          if (!isUpgraded) continue;
          const lower = IDS.filter((other) => other < id && members.get(other)?.isUpgraded);
          const stats = { connections: 4, sharedConnections: lower.length };
          expect(opened.transport.stats()).toMatchObject(stats);
        }
      }, PATIENCE);
    }

    for (const id of IDS) members.set(id, await open(id, released));
    await expectWorking("first");
    const steps = [
      ...[2, 1, 3].map((id) => [id, checkout] as const),
      ...[2, 1, 3].map((id) => [id, released] as const),
    ];
    for (const [step, [id, library]] of steps.entries()) {
      const { opened } = members.get(id)!;
      members.delete(id);
      await opened.host.resign();
      await opened.close();
      members.set(id, await open(id, library));
      await expectWorking(`step ${step}`);
    }
    expect([...faults].filter((fault) => !ORDINARY.includes(fault))).toEqual([]);
  },
);
