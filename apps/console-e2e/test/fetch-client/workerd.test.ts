import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  bundle,
  checkBehaviours,
  checkPortableParts,
  type Rig,
  type Run,
  startRig,
} from "./rig.js";
import { range } from "./scenarios.js";

const workerd = createRequire(import.meta.url)("workerd") as {
  readonly default: string;
  readonly compatibilityDate: string;
};
/** From before Node.js compatibility could be on by default. */
const WITHOUT_NODE = "2025-01-01";
/** From before `fetch` accepted the field `cache`. */
const WITHOUT_CACHE_MODE = "2023-01-01";

interface Worker extends AsyncDisposable {
  readonly origin: string;
  readonly run: Run;
  readonly log: () => string;
}

let rig: Rig;
let worker: Worker;

/** All that the Worker fetches goes to the balancer. */
async function startWorker(entry: string, compatibilityDate = WITHOUT_NODE): Promise<Worker> {
  const directory = await mkdtemp(join(tmpdir(), "titan-workerd-"));
  const config = `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [
        (name = "main", worker = (
          modules = [(name = "worker.js", esModule = embed "worker.js")],
          compatibilityDate = "${compatibilityDate}",
          bindings = [(name = "TITAN_URL", text = "${rig.balancer.url}")],
          globalOutbound = "balancer")),
        (name = "balancer", external = (address = "${new URL(rig.balancer.url).host}", http = ())),
      ],
      sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")]);`;
  await writeFile(join(directory, "worker.js"), await bundle(entry));
  await writeFile(join(directory, "config.capnp"), config);
  const child = spawn(workerd.default, ["serve", "config.capnp", "--control-fd=3", "--verbose"], {
    cwd: directory,
    stdio: ["ignore", "ignore", "pipe", "pipe"],
  });
  let log = "";
  child.stderr!.on("data", (text: Buffer) => (log += text.toString()));
  const closed = once(child, "close");
  const failed = closed.then(() => Promise.reject(new Error(`workerd has ended: ${log}`)));
  const [line] = (await Promise.race([once(child.stdio[3] as Readable, "data"), failed])) as [
    Buffer,
  ];
  const origin = `http://127.0.0.1:${(JSON.parse(line.toString()) as { port: number }).port}`;
  const run: Run = async (scenario, argument) => {
    const response = await fetch(`${origin}/${scenario}/${argument}`);
    expect(response.status, log).toBe(200);
    return response.json();
  };
  const close = async (): Promise<void> => {
    child.kill("SIGKILL");
    await closed;
    await rm(directory, { recursive: true });
  };
  return { origin, run, log: () => log, [Symbol.asyncDispose]: close };
}

beforeAll(async () => {
  rig = await startRig();
  worker = await startWorker("worker.ts");
});

afterAll(async () => {
  await worker[Symbol.asyncDispose]();
  await rig[Symbol.asyncDispose]();
});

test("the client behaves as the gRPC client does", () => checkBehaviours(worker.run));

test("tokens, JSON, mirrors and the check for nesting work without Node.js", () =>
  checkPortableParts(worker.run, rig));

test.each([WITHOUT_CACHE_MODE, WITHOUT_NODE, workerd.compatibilityDate])(
  "requests can share one client even if some abandon their calls (compatibility date %s)",
  async (date) => {
    await using fresh = await startWorker("worker.ts", date);
    await rig.client.putMany(range(5).map((at) => [`${date}/${at}`, "v"] as const));
    for (const _ of range(4)) expect(await fresh.run("abandon", date)).toBe(null);
    const lostLocks = await Promise.all(range(8).map(() => fresh.run("contend", date)));
    expect(lostLocks).toEqual(range(8).map(() => false));
    const counters = ["update", "tx", "locked"].map((name) => `${date}-${name}`);
    expect(await rig.client.getMany(counters)).toEqual(["8", "8", "8"]);
    expect(fresh.log()).not.toMatch(/different request|global scope|will never/);
  },
);

test.each([502, "drop"] as const)(
  "a write whose answer becomes %s is retried, and happens once",
  async (fault) => {
    const key = `lost-${fault}`;
    await worker.run("increment", key);
    rig.balancer.failNext("/Increment", fault);
    expect(await worker.run("increment", key)).toBe(2);
    expect(await rig.client.get(key)).toBe("2");
  },
);

test("the example shortens links and counts visits", async () => {
  await using example = await startWorker("../../../../examples/worker.ts");
  const url = `${example.origin}/docs`;
  const put = async (body: string) => (await fetch(url, { method: "PUT", body })).status;
  expect((await fetch(url)).status).toBe(404);
  expect(await put("not a URL")).toBe(400);
  expect([await put("https://example.com/a"), await put("https://example.com/b")]).toEqual([
    201, 409,
  ]);
  const visits = await Promise.all(range(10).map(() => fetch(url, { redirect: "manual" })));
  expect(new Set(visits.map(({ headers }) => headers.get("location")))).toEqual(
    new Set(["https://example.com/a"]),
  );
  expect(await (await fetch(`${url}?visits`)).text()).toBe("10");
});
