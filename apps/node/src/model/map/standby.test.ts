import { expect, test } from "vitest";
import { applyMapCommand } from "./apply-map-command.js";
import type { ClusterMap } from "./cluster-map.js";
import { genesisMap } from "./genesis.js";
import type { MapCommand } from "./map-command.js";
import { decodeMap, encodeMap } from "./map-schema.js";
import { type Catalog, followAccess } from "./standby.js";

const SELF = { id: "n1", joinToken: "t", grpcAddr: "a:1", raftAddr: "a:2", zone: "", weight: 1 };
const SHAPE = { shards: 1, replicationFactor: 1, virtualNodes: 1, standby: true };
const FOUNDED = genesisMap("c", SHAPE, [SELF]);
const SUPERSEDED = { type: "refused", metadata: { restore: "superseded" } };

function after(map: ClusterMap, ...commands: MapCommand[]): ClusterMap {
  return commands.reduce((before, command) => {
    const { map: next = before, result } = applyMapCommand(before, command);
    expect(result.type).toBe("done");
    return decodeMap(encodeMap(next));
  }, map);
}

function claim(term: number, holder: string): MapCommand {
  return { type: "claim-standby", term, holder, isPromoting: false };
}

function update(term: number, sequence: number, sources: Record<string, number>): MapCommand {
  const keyspaces = Object.entries(sources).map(([name, source]) => {
    return { name, source, defaultTtlMs: 0 };
  });
  const catalog: Catalog = { keyspaces, secret: "s" };
  return { type: "update-standby", term, sequence, isLoading: false, catalog };
}

function user(name: string, hash: string, roles: string[] = []) {
  return { name, roles, certificateNames: [], tokens: [{ hash, createdAtMs: 0 }] };
}

test("only one restorer can claim a standby's term, and late claims or updates of older terms are refused", () => {
  const first = after(FOUNDED, claim(1, "a"), claim(1, "a"));
  expect(applyMapCommand(first, claim(1, "b")).result).toMatchObject(SUPERSEDED);
  const second = after(first, claim(2, "b"));
  for (const late of [claim(1, "a"), update(1, 1, {})])
    expect(applyMapCommand(second, late).result).toMatchObject(SUPERSEDED);
});

test("a delayed update of a standby's state does not undo a later update of the same term", () => {
  const map = after(FOUNDED, claim(1, "a"), update(1, 2, { shop: 5 }), update(1, 1, {}));
  expect(map.keyspaces.map(({ name }) => name)).toEqual(["default", "shop"]);
});

test("a standby's keyspace keeps its keys until the primary recreates that keyspace", () => {
  const same = after(FOUNDED, claim(1, "a"), update(1, 1, { shop: 5 }), update(1, 2, { shop: 5 }));
  expect(same).toMatchObject({ keyspaces: [{ number: 1 }, { number: 3 }], droppedKeyspaces: [] });
  expect(after(same, update(1, 3, { shop: 6 }))).toMatchObject({
    keyspaces: [{ number: 1 }, { number: 4 }],
    droppedKeyspaces: [3],
  });
});

test("a promotion is final, and repeating it changes nothing", () => {
  const promote = (atMs: number): MapCommand => {
    return { type: "promote-standby", term: 1, promotion: { atMs, isPartial: false } };
  };
  const map = after(FOUNDED, claim(1, "a"), promote(1), promote(2));
  expect([map.standby, map.promotion?.atMs]).toEqual([undefined, 1]);
  expect(applyMapCommand(map, claim(2, "b")).result).toMatchObject(SUPERSEDED);
});

test("the standby's own users keep their names and tokens, and lose a role that is deleted", () => {
  const before = {
    users: [user("old", "1"), user("own", "2", ["team"])],
    roles: [{ name: "team", grants: [] }],
  };
  const primary = { users: [user("own", "3"), user("twin", "2")], roles: [] };
  expect(followAccess(before, { users: ["old"], roles: ["team"] }, primary)).toEqual({
    access: { users: [user("own", "2"), { ...user("twin", "2"), tokens: [] }], roles: [] },
    imported: { users: ["twin"], roles: [] },
  });
});
