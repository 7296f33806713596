/** The container's entrypoint, run with a stand-in for titan-node that says what it was given. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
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
    env: { PATH: path, ...environment },
  });
  return { status, stdout, stderr };
}

/** Starts it, and signals it after its first message. */
async function stopWaiting(
  environment: Record<string, string>,
  signal: NodeJS.Signals = "SIGTERM",
) {
  const path = [folder, dirname(process.execPath), "/usr/bin", "/bin"].join(delimiter);
  const child = spawn(join(DOCKER, "entrypoint.sh"), {
    env: { PATH: path, ...environment },
    stdio: ["ignore", "ignore", "pipe"],
  });
  const ended = once(child, "exit");
  await once(child.stderr, "data");
  child.kill(signal);
  return (await ended) as [code: number | null, signal: string | null];
}

function settingsOf(environment: Record<string, string>, ...args: string[]) {
  const { stdout } = enter(environment, ...args);
  return JSON.parse(stdout) as { args: string[]; settings: Record<string, string> };
}

describe("the container's entrypoint", () => {
  test("runs titan-node, which listens on all interfaces and advertises the container's name", () => {
    const bin = join(DOCKER, "..", "..", "apps", "node", "bin", "titan-node.js");
    writeFileSync(join(folder, "titan-node"), `#!/bin/sh\nexec node "${bin}" "$@"\n`);
    const { stdout, stderr } = enter({}, "--print-config");
    expect(JSON.parse(stdout)).toMatchObject({
      nodeId: "box",
      grpcAddr: "0.0.0.0:7420",
      raftAddr: "0.0.0.0:7421",
      advertiseGrpcAddr: "box:7420",
      advertiseRaftAddr: "box:7421",
      dataDir: "/data",
    });
    expect(stderr).toContain('dataDir = "/data" from container default');
  });

  test("passes flags unchanged, and sets no variable that would override the config file", () => {
    expect(settingsOf({}, "--zone", "rack 1; $(exit 3)")).toEqual({
      args: ["--zone", "rack 1; $(exit 3)"],
      settings: { TITAN_CONTAINER_HOSTNAME: "box" },
    });
  });

  test("runs another program if the first argument is not a titan-node argument", () => {
    expect(enter({}, "echo", "a  b").stdout).toBe("a  b\n");
  });

  test("exits with a non-zero code if a second signal interrupts the shutdown", async () => {
    const script =
      "let seen = 0; process.on('SIGTERM', () => seen++ ? process.exit(143) : process.kill(process.ppid)); console.error('serves'); setInterval(() => 0, 1000);";
    writeFileSync(join(folder, "titan-node"), `#!${process.execPath}\n${script}\n`);
    expect(await stopWaiting({})).toEqual([143, null]);
  });

  test("terminates titan-node at once on a stop signal that arrives before its handlers are installed", async () => {
    writeFileSync(join(folder, "titan-node"), "#!/bin/sh\necho loads >&2\nexec sleep 60\n");
    expect(await stopWaiting({})).toEqual([0, null]);
  });

  test("forwards a stop signal to titan-node, waits for it and exits with its code", async () => {
    const script =
      "process.on('SIGTERM', () => setTimeout(() => process.exit(8), 100)); console.error('serves'); setInterval(() => 0, 1000);";
    writeFileSync(join(folder, "titan-node"), `#!${process.execPath}\n${script}\n`);
    expect(await stopWaiting({})).toEqual([8, null]);
  });

  test("forwards SIGHUP, and restarts titan-node if the signal interrupted its startup", async () => {
    const script = '[ -e "$0.ran" ] && exit 8\n: >"$0.ran"\necho loads >&2\nexec sleep 60';
    writeFileSync(join(folder, "titan-node"), `#!/bin/sh\n${script}\n`);
    expect(await stopWaiting({}, "SIGHUP")).toEqual([8, null]);
  });
});

describe("the container's health check", () => {
  const check = async (port: number, env?: Record<string, string>): Promise<unknown> => {
    const child = spawn(process.execPath, [join(DOCKER, "healthy.mjs")], {
      env: env ?? { TITAN_GRPC_ADDR: `0.0.0.0:${port}` },
      stdio: "ignore",
    });
    return (await once(child, "exit"))[0];
  };

  test("passes once the node reports that it is serving on its configured port", async () => {
    let status = 2;
    const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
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
    const file = join(folder, "titan.json");
    writeFileSync(file, `\uFEFF{"grpcAddr": "127.0.0.1:${port}"\n// "grpcAddr": ":"\n}`, "utf16le");
    expect(await check(port, { TITAN_CONFIG: file })).toBe(0);
    await new Promise((resolve) => {
      server.close(resolve);
    });
    expect(await check(port)).toBe(1);
  });
});
