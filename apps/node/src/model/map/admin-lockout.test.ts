import { expect, test } from "vitest";
import type { AccessChange, AccessMode, User } from "./access-state.js";
import { changeAccess } from "./change-access.js";
import type { ClusterMap } from "./cluster-map.js";

const HOUR_MS = 3_600_000;
const token = (digit: string, hours?: number) => ({
  hash: digit.repeat(64),
  createdAtMs: 0,
  expiresAtMs: hours && hours * HOUR_MS,
});
const grant = { permission: "admin", keyspace: "*", prefix: "" } as const;
const user = { name: "ada", roles: ["boss"], certificateNames: [], tokens: [token("a")] };
const edit = {
  kind: "change-user" as const,
  name: "ada",
  create: false,
  addRoles: [],
  removeRoles: [],
  addCertificateNames: [],
  removeCertificateNames: [],
};
const REVOKE = { kind: "revoke-token", id: "a".repeat(12) } as const;

function attempt(
  change: AccessChange,
  users: User[],
  presented?: string[],
  mode: AccessMode = "on",
) {
  const map = { epoch: 1, access: { mode, users, roles: [{ name: "boss", grants: [grant] }] } };
  return () =>
    changeAccess(map as unknown as ClusterMap, {
      change,
      nowMs: 0,
      hasRootToken: false,
      presented,
    });
}

test.each<AccessChange>([
  REVOKE,
  { kind: "delete-user", name: "ada" },
  { kind: "delete-role", name: "boss" },
  { kind: "change-role", name: "boss", grant: [], revoke: [grant] },
  { ...edit, removeRoles: ["boss"] },
])(
  "$kind is refused unless an administrator has another long-lived token or presents a certificate",
  (change) => {
    const users = (hours: number) => [
      user,
      { name: "bob", roles: ["admin"], certificateNames: ["ops"], tokens: [token("b", hours)] },
    ];
    expect(attempt(change, users(1), [])).toThrow("no administrator");
    expect(attempt(change, users(1), ["other"])).toThrow("no administrator");
    expect(attempt(change, users(1), ["ops"])).not.toThrow();
    expect(attempt(change, users(25), [])).not.toThrow();
    // Entries that earlier releases logged apply as they did.
    expect(attempt(change, users(1))).not.toThrow();
  },
);

test("short-lived tokens can be rotated", () => {
  const users = [{ ...user, tokens: [token("a", 1), token("b", 2)] }];
  expect(attempt(REVOKE, users, [])).not.toThrow();
});

test("enabling access control needs a token that leaves time to renew it", () => {
  const enable = (minutes: number) =>
    attempt(
      { kind: "set-mode", mode: "on" },
      [{ ...user, tokens: [token("a", minutes / 60)] }],
      [],
      "off",
    );
  expect(enable(5)).toThrow(/no administrator.*more than 5 minutes/);
  expect(enable(6)).not.toThrow();
});

test("the last administrator's certificate is neither renamed nor given to another user", () => {
  const users = [{ ...user, tokens: [], certificateNames: ["ops"] }];
  const rename = { ...edit, addCertificateNames: ["typo"], removeCertificateNames: ["ops"] };
  const shadow = { ...edit, name: "app", create: true, addCertificateNames: ["host"] };
  expect(attempt(rename, users, ["host", "ops"])).toThrow("no administrator");
  expect(attempt(shadow, users, ["host", "ops"])).toThrow("no administrator");
});
