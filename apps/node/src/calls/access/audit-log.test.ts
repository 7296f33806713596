import { expect, test } from "vitest";
import { silentLogger } from "../../model/logger.js";
import { AuditLog } from "./audit-log.js";

function rig() {
  const lines: Record<string, unknown>[] = [];
  const logger = { ...silentLogger, warn: (fields: object) => void lines.push({ ...fields }) };
  const log = new AuditLog(logger, { schedule: () => () => {} }, () => false);
  const deny = (count: number, user: string | undefined, address = "10.0.0.1:5000") => {
    const entry = { method: "get", address, user, credential: undefined, code: "DENIED" };
    for (let at = 0; at < count; at += 1) log.denied(entry, "reason", true);
  };
  return { lines, log, deny };
}

test("a flood leaves each user ten lines, and counts the rest by user", () => {
  const { lines, log, deny } = rig();
  deny(1_000, "loader");
  deny(1_000, undefined);
  deny(12, "team");
  log.flush();
  expect(lines.filter(({ audit, user }) => audit === "denied" && user === "team")).toHaveLength(10);
  expect(lines.filter(({ audit }) => audit === "omitted")).toEqual([
    { audit: "omitted", user: "loader", count: 900 },
    { audit: "omitted", count: 990 },
    { audit: "omitted", user: "team", count: 2 },
  ]);
  lines.length = 0;
  deny(100, "loader");
  log.flush();
  expect(lines).toHaveLength(100);
});

test("callers without a user get lines by host, for a limited number of hosts", () => {
  const { lines, deny } = rig();
  for (let port = 0; port < 1_000; port += 1) deny(1, undefined, `[::1]:${port}`);
  expect(lines).toHaveLength(100);
  for (let host = 0; host < 1_000; host += 1) deny(1, undefined, `[::2:${host}]:1`);
  expect(lines).toHaveLength(199);
  deny(1, "team");
  expect(lines).toHaveLength(200);
});

test("a token of Titan's format is hidden even if this node does not know it", () => {
  const lines: object[] = [];
  const logger = { ...silentLogger, info: (fields: object) => void lines.push(fields) };
  const log = new AuditLog(logger, { schedule: () => () => {} }, () => false);
  const entry = { method: "changeUser", address: "", user: "a", credential: undefined, code: "OK" };
  for (const name of [`titan_${"x".repeat(43)}`, "titan_shop"]) log.administered(entry, { name });
  expect(lines).toMatchObject([
    { request: { name: "(a token)" } },
    { request: { name: "titan_shop" } },
  ]);
});
