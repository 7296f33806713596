/** No command and no log shows a secret, whatever it looks like. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { commandNames, ROOT_TOKEN, startNode } from "./every-command.js";
import { titan } from "./rig.js";

const SECRETS = ["Qz7", "Qz7.a!b,c'd", "/Qz7/ab+c=", "Qz7\nsecond line", `Qz7${"5e".repeat(32)}`];
const SLOW = { timeout: 120_000 };

test("the caller's token is never printed, and not logged from any argument", SLOW, async () => {
  const { runAll, logs } = await startNode();
  for await (const { line, stdout, stderr } of runAll("plain", []))
    expect.soft(stdout + stderr, line).not.toContain("Qz7");
  // A command repeats its own arguments, so only the log is checked.
  for await (const _ of runAll(ROOT_TOKEN, []));
  for (const lines of [logs.json, logs.pretty]) {
    expect(lines.join("")).toContain("(a token)");
    expect(lines.filter((line) => line.includes("Qz7"))).toEqual([]);
  }
});

test("whatever is given in place of a token's ID is not logged, but an ID is", SLOW, async () => {
  const { run, logs } = await startNode();
  for (const id of [...SECRETS, "0123456789ab"]) {
    const { stdout, stderr } = await run(["token", "revoke", id]);
    expect(stdout + stderr).not.toContain("Qz7");
  }
  const lines = logs.json.map((line) => JSON.parse(line));
  const ids = lines.filter(({ method }) => method === "revokeToken").map((one) => one.request.id);
  expect(ids).toEqual([...SECRETS.map(() => "(a token)"), "0123456789ab"]);
});

test("a token in place of a keyspace is not logged in the reason of a denial", SLOW, async () => {
  const { client, run, logs } = await startNode();
  await client.access.createUser("reader", { roles: ["read-only"] });
  const { token } = await client.access.createToken("reader");
  for (const keyspace of [token, "shop"])
    await run(["put", "k", "v", "--keyspace", keyspace], { TITAN_TOKEN: token });
  for (const lines of [logs.json, logs.pretty]) {
    expect(lines.join("")).toContain("may not call put in keyspace (a token):");
    expect(lines.join("")).toContain("may not call put in keyspace shop:");
    expect(lines.filter((line) => line.includes(token))).toEqual([]);
  }
});

/** Lines that read the file of a command's own option. */
const KEY_FILE_LINES: Record<string, string> = {
  backup: "backup verify file",
  restore: "restore file",
  promote: "promote file",
  records: "records --store folder",
  queue: "queue stats q --store folder",
};

test("a secret in place of its file is shown by no command", SLOW, async () => {
  const { run, directory } = await startNode();
  const lines = [
    "get k --token-file $",
    "get k --tls-key-file $ --tls-cert-file $",
    "get k --token $",
  ];
  for (const name of await commandNames()) {
    const [own = ""] = (await titan(["help", name])).stdout.split("Global Options:");
    for (const flag of own.match(/(?<=^ {2})--\S*(token|key|secret)-file/gm) ?? []) {
      expect(KEY_FILE_LINES).toHaveProperty(name);
      lines.push(`${KEY_FILE_LINES[name]} ${flag} $`);
    }
  }
  expect(lines).toHaveLength(3 + Object.keys(KEY_FILE_LINES).length);
  for (const secret of SECRETS) {
    for (const line of lines) {
      const words = line.split(" ").map((word) => (word === "$" ? secret : word));
      const { code, stdout, stderr } = await run(words, { TITAN_TOKEN: "" });
      expect.soft(code, line).toBe(2);
      expect.soft(stdout + stderr, line).not.toContain("Qz7");
    }
    const env = { TITAN_TOKEN_FILE: secret, TITAN_TLS_KEY_FILE: secret };
    const { stdout } = await titan(["settings"], { env });
    expect(stdout).toContain("(hidden)");
    expect(stdout).not.toContain("Qz7");
  }
  const { stderr } = await run(["get", "k", "--token-file", join(directory, "Qz7", "token")]);
  expect(stderr).toContain(`${join(directory, "(hidden)")} (ENOENT`);
});
