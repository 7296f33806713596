/** The real process, with a `systemd-notify` that records its arguments. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freeAddress } from "@titan/platform";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { reaches } from "../src/cluster/join/cluster-dialer.js";
import { type SpawnedNode, withSpawnedNode } from "./support/spawned-node.js";

const WAIT = { timeout: 60_000 };
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "titan-systemd-"));
  const recorder = '#!/bin/sh\necho "$@" >>"$NOTIFY_SOCKET"\n';
  writeFileSync(join(directory, "systemd-notify"), recorder, { mode: 0o755 });
  writeFileSync(join(directory, "reports"), "");
  return () => rmSync(directory, { recursive: true, force: true });
});

function reports(): string {
  return readFileSync(join(directory, "reports"), "utf8");
}

function underSystemd(args: string[], body: (node: SpawnedNode) => Promise<void>): Promise<void> {
  const env = { PATH: directory, NOTIFY_SOCKET: join(directory, "reports") };
  return withSpawnedNode(["--data-dir", join(directory, "data"), "--shards=1", ...args], body, {
    env,
  });
}

describe.skipIf(process.platform !== "linux")("under systemd", () => {
  test("a node sends its readiness notification once it is serving", () =>
    underSystemd([], async ({ listening }) => {
      await listening;
      await vi.waitFor(() => expect(reports()).toBe("--ready\n"), WAIT);
    }));

  test.each(["peers", "join"])(
    "a node that waits for its --%s sends its readiness notification once it is listening",
    async (flag) => {
      const [own, ownRaft, other, otherRaft] = await Promise.all([
        freeAddress(),
        freeAddress(),
        freeAddress(),
        freeAddress(),
      ]);
      const others = flag === "join" ? other : `n1@${own}@${ownRaft},n2@${other}@${otherRaft}`;
      const args = [
        "--node-id=n1",
        "--grpc-addr",
        own,
        "--raft-addr",
        ownRaft,
        `--${flag}`,
        others,
      ];
      await underSystemd(args, async () => {
        await vi.waitFor(() => expect(reports()).toBe("--ready\n"), WAIT);
        expect(await reaches(own, WAIT.timeout)).toBe(true);
      });
    },
  );

  test("a node that cannot read a configured file exits without a readiness notification", () =>
    underSystemd(["--root-token-file", join(directory, "missing")], async ({ ended }) => {
      expect((await ended).code).toBe(2);
      expect(reports()).toBe("");
    }));

  test("a failure to send the readiness notification is logged", async () => {
    rmSync(join(directory, "systemd-notify"));
    await underSystemd([], ({ output }) =>
      vi.waitFor(() => expect(output().stdout).toContain("could not tell systemd"), WAIT),
    );
  });
});
