/** The commands about users, roles and tokens, against a real node. */
import { type NodeStatus, TitanClient } from "@titan/client";
import { TestCluster } from "@titan/node/testing";
import { expect, test } from "vitest";
import { checkAccess } from "../../../packages/client/src/doctor/access-checks.js";
import { titan } from "./rig.js";

test("the CLI enables access control, restricts a user to one prefix, and disables access control again", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const endpoints = [cluster.endpoint("n1")];
  const as = (token?: string) => async (line: string) => {
    const openClient = async () =>
      new TitanClient({ endpoints, token, keys: "bytes", values: "bytes" });
    const words = [...line.split(" "), "--timeout", "1m", "--endpoint", ...endpoints];
    const { code, stdout, stderr } = await titan(words, { ports: { openClient } });
    return code === 0 ? stdout.trim() : `${code} ${stdout}${stderr}`;
  };
  expect(await as()("access enable -o /nonexistent/token")).toMatch(/^2 .*cannot write/);
  const admin = as(await as()("access enable"));
  expect(await as()("get k")).toMatch(/^1 .*TITAN_TOKEN_FILE/);
  expect(await as()("doctor")).toContain("denies access");
  expect(await admin("doctor")).toContain("Access control is on.");
  await admin("role grant orders read,write --prefix orders/");
  await admin("user create shop --role orders --cert-name shop.example.com");
  const made = JSON.parse(await admin("token create shop --ttl 1d --json")) as {
    token: string;
    id: string;
  };
  const shop = as(made.token);
  expect(await shop("whoami")).toMatch(/User: shop.*orders +write +default +orders\//s);
  expect(await admin("user list")).toMatch(/shop +orders +1 +shop.example.com/);
  expect(await admin("token list")).toContain(made.id);
  expect(await shop("put orders/1 v")).toContain("OK");
  await admin("role revoke orders write --prefix orders/");
  expect(await shop("put orders/1 w")).toMatch(/^1 .*needs write on the key/);
  await admin(`token revoke ${made.id}`);
  expect(await shop("get orders/1")).toMatch(/^1 .*revoked/);
  await admin("access disable");
  expect(await as()("get orders/1")).toBe("v");
});

test.each([
  ["role grant r", "takes <name> <permissions>"],
  ["role grant r all", "read, write or admin"],
  ["role grant r read --prefix ", "--prefix is empty"],
  ["user delete u --role r", "--role cannot be used with user delete"],
  ["user revoke u", "give --role or --cert-name"],
])("the invalid access command %s is refused", async (line, message) => {
  const { code, stderr } = await titan(line.split(" "));
  expect([code, stderr]).toEqual([2, expect.stringContaining(message)]);
});

test("the doctor warns of exposed nodes without access control or without TLS", () => {
  const check = (mode: string, exposed: boolean) =>
    checkAccess([{ nodeId: "n1", access: { mode, exposed, verifiesPeers: false } } as NodeStatus]);
  expect(check("off", false)).toEqual([]);
  expect(check("off", true)[0]?.advice).toContain("titan access enable");
  expect(check("on", true)[0]?.advice).toContain("TLS");
});
