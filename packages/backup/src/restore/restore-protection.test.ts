import type { GetStatusResponse } from "@titan/proto";
import { expect, test } from "vitest";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { planAccess } from "./restore-protection.js";

function plan(users: object[], lockout: string, access?: false) {
  const calls = { read: async () => ({ lockout }) } as unknown as ClusterCalls;
  const rules = Buffer.from(JSON.stringify({ users, roles: [] })).toString("base64");
  const status = { accessMode: "off" } as GetStatusResponse;
  const choice = { access, isWholeCluster: true, mayBeUnconfirmed: false };
  return planAccess(calls, { quotas: [], access: rules }, status, choice);
}

test("a backup with users that does not record its access mode counts as protected", async () => {
  const users = [{ name: "admin", roles: ["admin"] }];
  await expect(plan(users, "a lockout")).rejects.toThrow(/may have been on.*--no-access/);
  expect(await plan(users, "")).toMatchObject({ mode: "on" });
  expect(await plan(users, "a lockout", false)).toMatchObject({ mode: undefined });
  expect(await plan([], "a lockout")).toMatchObject({ mode: undefined });
});
