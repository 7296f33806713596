/** The container's entrypoint, run with a stand-in for titan-node that says what it was given. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";

const DOCKER = join(import.meta.dirname, "..", "deploy", "docker");
const STAND_IN = `#!${process.execPath}
const settings = Object.entries(process.env).filter(([name]) => name.startsWith("TITAN_"));
console.log(JSON.stringify({ args: process.argv.slice(2), settings: Object.fromEntries(settings) }));
`;

let folder = "";

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "titan-entrypoint-"));
  for (const [name, text] of [
    ["titan-node", STAND_IN],
    ["hostname", "#!/bin/sh\necho box\n"],
  ] as const) {
    const file = join(folder, name);
    writeFileSync(file, text);
    chmodSync(file, 0o755);
  }
});

afterEach(() => {
  rmSync(folder, { recursive: true });
});

function enter(environment: Record<string, string>, ...args: string[]) {
  const path = [folder, dirname(process.execPath), "/usr/bin", "/bin"].join(delimiter);
  const { status, stdout, stderr } = spawnSync(join(DOCKER, "entrypoint.sh"), args, {
    encoding: "utf8",
    timeout: 240_000,
    env: { PATH: path, TITAN_WAIT_FOR: join(DOCKER, "wait-for.mjs"), ...environment },
  });
  return { status, stdout, stderr };
}

/** Starts it, and stops it once it waits. */
async function stopWaiting(environment: Record<string, string>) {
  const path = [folder, dirname(process.execPath), "/usr/bin", "/bin"].join(delimiter);
  const child = spawn(join(DOCKER, "entrypoint.sh"), {
    env: { PATH: path, ...environment },
    stdio: ["ignore", "ignore", "pipe"],
  });
  const ended = once(child, "exit");
  await once(child.stderr, "data");
  child.kill("SIGTERM");
  return (await ended) as [code: number | null, signal: string | null];
}

function settingsOf(environment: Record<string, string>, ...args: string[]) {
  const { stdout } = enter(environment, ...args);
  return JSON.parse(stdout) as { args: string[]; settings: Record<string, string> };
}

describe("the container's entrypoint", () => {
  test("runs titan-node, which listens on all interfaces and advertises the container's name", () => {
    const { args, settings } = settingsOf({});
    expect(args).toEqual([]);
    expect(settings).toMatchObject({
      TITAN_NODE_ID: "box",
      TITAN_GRPC_ADDR: "0.0.0.0:7420",
      TITAN_RAFT_ADDR: "0.0.0.0:7421",
      TITAN_ADVERTISE_GRPC_ADDR: "box:7420",
      TITAN_ADVERTISE_RAFT_ADDR: "box:7421",
      TITAN_DATA_DIR: "/data",
    });
  });

  test("takes short names, which the full ones win over, and hands flags on as they are", () => {
    const { args, settings } = settingsOf(
      { NODE_ID: "a", GRPC_ADDR: ":5000", DATA_DIR: "/d", TITAN_DATA_DIR: "/own" },
      "--zone",
      "rack 1; $(exit 3)",
    );
    expect(args).toEqual(["--zone", "rack 1; $(exit 3)"]);
    expect(settings).toMatchObject({
      TITAN_NODE_ID: "a",
      TITAN_GRPC_ADDR: ":5000",
      TITAN_ADVERTISE_GRPC_ADDR: "box:5000",
      TITAN_DATA_DIR: "/own",
    });
  });

  test.each(["a|a:1|a:2,b|b:1|b:2", "a|$(touch pwned)|`id`,b c|\"x\"|'y'", "* ? [a-z] \\ \n end"])(
    "leaves %j in PEERS alone",
    (peers) => {
      expect(settingsOf({ PEERS: peers }).settings["TITAN_PEERS"]).toBe(peers);
    },
  );

  test("runs another program when the first argument is none of titan-node's", () => {
    expect(enter({}, "echo", "a  b").stdout).toBe("a  b\n");
  });

  test("waits for one of its seeds, and says so when there is none", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    await new Promise((resolve) => server.once("listening", resolve));
    const { port } = server.address() as AddressInfo;
    // A listening socket takes connections by itself, also while this process waits for the other.
    expect(enter({ WAIT_FOR: `127.0.0.1:1,127.0.0.1:${port}` }).status).toBe(0);
    await new Promise((resolve) => server.close(resolve));
    const alone = enter({ WAIT_FOR: "127.0.0.1:1", WAIT_SECONDS: "0" });
    expect(alone).toMatchObject({ status: 1, stdout: "" });
    expect(alone.stderr).toContain("127.0.0.1:1");
    expect(enter({ WAIT_FOR: "nonsense" }).status).toBe(2);
  });

  test("does not wait when it has joined before", () => {
    const data = join(folder, "data");
    mkdirSync(data);
    writeFileSync(join(data, "node.json"), "{}");
    const settings = { DATA_DIR: data, WAIT_FOR: "127.0.0.1:1", WAIT_SECONDS: "0" };
    expect(enter(settings).status).toBe(0);
  });

  test("a container made anew on its volume is the node that its data says", () => {
    const data = join(folder, "data");
    mkdirSync(data);
    writeFileSync(join(data, "node.json"), '{"format":2,"nodeId":"old-box","joinToken":"t"}\n');
    const { settings } = settingsOf({ DATA_DIR: data });
    expect(settings).toMatchObject({ TITAN_NODE_ID: "old-box" });
    expect(settings).toMatchObject({ TITAN_ADVERTISE_GRPC_ADDR: "box:7420" });
    expect(settingsOf({ DATA_DIR: data, NODE_ID: "own" }).settings["TITAN_NODE_ID"]).toBe("own");
  });

  test("finds its data and its ports also where flags say", () => {
    writeFileSync(join(folder, "node.json"), '{"nodeId":"old-box"}\n');
    const flags = ["--data-dir", folder, "--grpc-addr=:5000", "--raft-addr", ":5001"];
    expect(settingsOf({}, ...flags).settings).toMatchObject({
      TITAN_NODE_ID: "old-box",
      TITAN_ADVERTISE_GRPC_ADDR: "box:5000",
      TITAN_ADVERTISE_RAFT_ADDR: "box:5001",
    });
  });

  test("a stop that a second signal cuts off does not end with 0", async () => {
    const script =
      "let seen = 0; process.on('SIGTERM', () => seen++ ? process.exit(143) : process.kill(process.ppid)); console.error('serves'); setInterval(() => 0, 1000);";
    writeFileSync(join(folder, "titan-node"), `#!${process.execPath}\n${script}\n`);
    expect(await stopWaiting({})).toEqual([143, null]);
  });

  test("a stop ends the wait for a seed", async () => {
    const waiting = join(folder, "waiting.mjs");
    writeFileSync(waiting, 'console.error("waits"); setInterval(() => undefined, 1000);');
    expect(await stopWaiting({ WAIT_FOR: "seed:1", TITAN_WAIT_FOR: waiting })).toEqual([0, null]);
  });

  test("a stop ends titan-node at once before it listens for signals", async () => {
    writeFileSync(join(folder, "titan-node"), "#!/bin/sh\necho loads >&2\nexec sleep 60\n");
    expect(await stopWaiting({})).toEqual([0, null]);
  });

  test("hands a stop on to titan-node, waits for its end and ends with its code", async () => {
    const script =
      "process.on('SIGTERM', () => setTimeout(() => process.exit(8), 100)); console.error('serves'); setInterval(() => 0, 1000);";
    writeFileSync(join(folder, "titan-node"), `#!${process.execPath}\n${script}\n`);
    expect(await stopWaiting({})).toEqual([8, null]);
  });

  test("a node that has left its cluster is not started again, and ends when it is stopped", async () => {
    writeFileSync(join(folder, "left-cluster"), "");
    expect(await stopWaiting({ DATA_DIR: folder })).toEqual([0, null]);
  });
});

describe("the container's health check", () => {
  const check = async (port: number): Promise<unknown> => {
    const child = spawn(process.execPath, [join(DOCKER, "healthy.mjs")], {
      env: { TITAN_GRPC_ADDR: `0.0.0.0:${port}` },
      stdio: "ignore",
    });
    return (await once(child, "exit"))[0];
  };

  test("passes once the node says that it serves, at the port where it listens", async () => {
    let status = 2;
    const server = createHttp2Server().on("stream", (stream) => {
      stream.respond({ ":status": 200, "content-type": "application/grpc" });
      stream.end(Buffer.from([0, 0, 0, 0, 2, 8, status]));
    });
    await new Promise<void>((resolve) => {
      server.listen(0, "127.0.0.1", resolve);
    });
    const { port } = server.address() as AddressInfo;
    expect(await check(port)).toBe(1);
    status = 1;
    expect(await check(port)).toBe(0);
    await new Promise((resolve) => {
      server.close(resolve);
    });
    expect(await check(port)).toBe(1);
  });
});
