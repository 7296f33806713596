/** Who may connect: a node listens beyond loopback only if it is protected, or told to. */
import { MemoryFileSystem } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { exposureProblem, isConfinedToLoopback } from "../../src/model/settings/exposure.js";
import { settingsSchema } from "../../src/model/settings/settings.js";
import { type NodeOptions, startNode } from "../../src/wiring/node.js";

/** An address for documentation, which no machine has. */
const OUTSIDE = "192.0.2.1:7430";
const TLS = { tlsCertFile: "node.crt", tlsKeyFile: "node.key", tlsCaFile: "ca.crt" };
const TOKEN = { rootTokenFile: "root.token" };
const CERTIFICATES = { tlsClientAuth: "RequireAndVerifyClientCert" } as const;

const placed = (options: NodeOptions) => ({
  grpcAddr: "127.0.0.1:7420",
  ...settingsSchema.parse(options),
});
const problemOf = (options: NodeOptions, mode?: string) =>
  exposureProblem(
    placed({ grpcAddr: OUTSIDE, ...options }) as never,
    mode === undefined ? undefined : ({ access: { mode } } as never),
  );

test.each(["grpcAddr", "raftAddr", "apiAddr", "consoleAddr"])(
  "an unprotected node with %s beyond loopback is refused before it writes a file",
  async (name) => {
    const fileSystem = new MemoryFileSystem();
    const start = startNode({ [name]: OUTSIDE, dataDir: "/data", ports: { fileSystem } });
    await expect(start).rejects.toMatchObject({
      code: "NODE_CONFIG_INVALID",
      message: expect.stringMatching(
        /at 192\.0\.2\.1:7430, without TLS and access control.*titan certs ca.*openssl rand.*--insecure/,
      ),
    });
    expect(await fileSystem.stat("/data")).toBeUndefined();
  },
);

test.each(["0.0.0.0:1", "[::]:1", "db1:1", "127.0.0.1.example.com:1", "localhost.example.com:1"])(
  "%s is beyond loopback",
  (grpcAddr) => expect(problemOf({ grpcAddr })).toBeDefined(),
);

test.each<NodeOptions>([
  { grpcAddr: "127.1.2.3:1" },
  { grpcAddr: "localhost:1" },
  { grpcAddr: "[::1]:1", httpAddr: "0.0.0.0:3" },
  { insecure: true },
  { ...TLS, ...TOKEN },
  { ...TLS, ...CERTIFICATES },
])("a node may start with %j", (options) => {
  expect(problemOf(options)).toBeUndefined();
});

test.each<[NodeOptions, string]>([
  [TOKEN, "without TLS,"],
  [TLS, "without access control,"],
  [{ ...TLS, tlsClientAuth: "RequireAnyClientCert" }, "without access control,"],
  [{ ...TLS, joinTokenFile: "admin.token" }, "without access control,"],
  [{ ...TLS, ...TOKEN, tlsMode: "allow" }, "remove --tls-mode allow"],
  [{ ...TLS, ...TOKEN, tlsMode: "prefer" }, "remove --tls-mode prefer"],
  [{ ...TLS, ...CERTIFICATES, tlsEnabled: false }, "without TLS and access control,"],
])("%j is half of the protection", (options, words) => {
  expect(problemOf(options)).toContain(words);
});

test("a saved map stands in for the root token only if its access control is on", () => {
  expect(problemOf(TLS, "on")).toBeUndefined();
  expect(problemOf({}, "on")).toContain("without TLS,");
  for (const mode of ["off", "permissive"]) expect(problemOf(TLS, mode)).toBeDefined();
});

test("a node is confined to loopback only if all addresses that it has or lists are", () => {
  const isConfined = (options: NodeOptions) => isConfinedToLoopback(placed(options) as never);
  expect(isConfined({ peers: ["a@localhost:1@127.0.0.2:2"], httpAddr: OUTSIDE })).toBe(true);
  const others: NodeOptions[] = [
    { grpcAddr: OUTSIDE },
    { apiAddr: OUTSIDE },
    { advertiseGrpcAddr: OUTSIDE },
    { advertiseRaftAddr: OUTSIDE },
    { peers: [`a@localhost:1@${OUTSIDE}`] },
    { join: [OUTSIDE] },
  ];
  expect(others.filter(isConfined)).toEqual([]);
});
