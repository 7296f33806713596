import { randomBytes } from "node:crypto";
import { FakeMachine, MemoryFileSystem } from "@titan/bitcask/testing";
import { type Entry, toLogIndex, toNodeId, toTerm } from "@titan/raft/core";
import { nodePorts, RaftWal } from "@titan/raft/wal";
import { expect, test } from "vitest";
import { DataKeys } from "../security/encryption/data-keys.js";
import { sealedLog } from "../security/encryption/sealed-log.js";
import { copyLog } from "./reencrypt.js";

test("the encrypted copy of a compacted log has its votes, snapshot and entries", async () => {
  const processes = new FakeMachine().start(1);
  const ports = { ...nodePorts(), processes, fileSystem: new MemoryFileSystem() };
  const open = (path: string) => RaftWal.open(path, ports, { segmentBytes: 16_384 });
  const keys = new DataKeys(randomBytes(32));
  const source = await open("/source");
  const entries = [1, 2, 3, 4, 5].map((at): Entry => {
    return { type: "normal", term: toTerm(at), index: toLogIndex(at), data: Buffer.of(1, at) };
  });
  const hardState = { term: toTerm(6), vote: toNodeId(2), commit: toLogIndex(4) };
  const config = { ...source.storage(1).initialState().config, voters: [toNodeId(2)] };
  const meta = { term: toTerm(4), index: toLogIndex(4), config };
  const saveSnapshot = { meta, data: Buffer.from("pointer") };
  await source.append([{ group: 1, hardState, entries, config }]);
  await source.append([{ group: 1, saveSnapshot, compactTo: toLogIndex(2) }]);
  // Of a group that was removed only the vote is left.
  await source.append([{ group: 2, hardState: { ...hardState, commit: toLogIndex(0) } }]);

  const copy = await open("/copy");
  await copyLog(source, sealedLog(copy, keys));
  await copy.close();

  const reopened = await open("/copy");
  const storage = sealedLog(reopened, keys).storage(1);
  expect(storage.entries(storage.firstIndex(), toLogIndex(6), Infinity)).toEqual(entries.slice(2));
  expect(storage.term(toLogIndex(2))).toBe(2);
  expect(storage.snapshot()?.meta).toEqual(meta);
  expect(storage.initialState()).toEqual({ hardState, config });
  expect(reopened.storage(2).initialState()).toEqual(source.storage(2).initialState());
  await Promise.all([source.close(), reopened.close()]);
});
