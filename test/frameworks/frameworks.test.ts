/** The projects in examples/frameworks, installed and used as their users would. Needs a build and the registry. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { ROOT } from "../../scripts/toolchain.mjs";

const EXAMPLES = join(import.meta.dirname, "../../examples/frameworks");
let scratch: string;

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), "titan-frameworks-"));
});
afterAll(() => rm(scratch, { recursive: true, force: true, maxRetries: 3 }));

async function freePort(): Promise<string> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return String(port);
}

/** Ends a process group that `start` made. */
async function stop(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, "exit");
  process.kill(-(child.pid as number), "SIGKILL");
  await ended;
}

async function install(name: string) {
  const cwd = join(scratch, name);
  const port = await freePort();
  const { NODE_ENV: _, ...inherited } = process.env;
  const env = {
    ...inherited,
    PORT: port,
    npm_config_audit: "false",
    npm_config_prefer_offline: "true",
    NEXT_TELEMETRY_DISABLED: "1",
    PM2_HOME: join(scratch, "pm2-home"),
    PM2_DISABLE_VERSION_CHECK: "true",
    PM2_DISCRETE_MODE: "true",
  };
  const run = (command: string, ...args: string[]) =>
    promisify(execFile)(command, args, { cwd, env });
  await cp(join(EXAMPLES, name), cwd, { recursive: true });
  await run("node", join(ROOT, "scripts/add.mjs"), "bitcask");
  const ask = async (path: string, method = "GET") => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, {
      method,
      headers: { connection: "close" },
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${response.status}: ${text.slice(0, 2000)}`);
    return text;
  };
  return {
    port,
    run,
    ask,
    async start(script: string, ...args: string[]) {
      const child = spawn("npm", ["run", script, "--", ...args], {
        cwd,
        env,
        detached: true,
        stdio: ["ignore", "ignore", "inherit"],
      });
      onTestFinished(() => stop(child));
      await expect.poll(() => fetch(`http://127.0.0.1:${port}/absent`)).toBeDefined();
      return child;
    },
    async edit(file: string, from: string, to: string) {
      const text = await readFile(join(cwd, file), "utf8");
      expect(text).toContain(from);
      await writeFile(join(cwd, file), text.replace(from, to));
    },
  };
}

test("a Next.js app serves two routes across source edits and in a production build", async () => {
  const app = await install("next");
  const visit = async () => JSON.parse(await app.ask("/api/visits", "POST")).visits;
  const dev = await app.start("dev", "--hostname", "127.0.0.1");
  expect(await visit()).toBe(1);
  expect(await app.ask("/")).toContain("Visits: 1");

  await app.edit("lib/db.ts", "export const db", 'export const label = "Edited";\nexport const db');
  await app.edit("app/page.tsx", "{ db }", "{ db, label }");
  await app.edit("app/page.tsx", "`Visits:", "label + `:");
  await expect.poll(() => app.ask("/")).toContain("Edited: 1");
  expect(await visit()).toBe(2);

  // The build's workers open the store while the development server has it.
  await app.run("npm", "run", "build");
  expect(await visit()).toBe(3);
  await stop(dev);
  await app.start("start", "--hostname", "127.0.0.1");
  expect(await visit()).toBe(4);
  expect(await app.ask("/")).toContain("Edited: 4");
});

test("a Vite app keeps its stored counter across hot reloads", async () => {
  const app = await install("vite");
  await app.start("dev", "--host", "127.0.0.1", "--port", app.port);
  let count = 0;
  const label = async () => {
    const [word, visits] = (await app.ask("/visits")).split(": ");
    count += 1;
    return { word, isExact: Number(visits) === count };
  };
  expect(await label()).toEqual({ word: "Visits", isExact: true });
  for (const [from, to] of [
    ["Visits", "Views"],
    ["Views", "Hits"],
  ] as const) {
    // The watcher of Vite ignores a change within 50 ms of the last one that it reported.
    await sleep(500);
    await app.edit("src/visits.ts", from, to);
    await expect.poll(label).toEqual({ word: to, isExact: true });
  }
});

test("two pm2 workers share one counter, even across a reload", async () => {
  const app = await install("pm2");
  const pm2 = (...args: string[]) => app.run("node_modules/.bin/pm2", ...args);
  // This ends the daemon of this test's PM2_HOME.
  onTestFinished(async () => void (await pm2("kill")));
  await app.run("npm", "start", "--", "--listen-timeout", "120000", "--kill-timeout", "60000");
  const answers: { visits: number; pid: number }[] = [];
  const workersSeen = async () => {
    answers.push(JSON.parse(await app.ask("/")));
    return new Set(answers.map(({ pid }) => pid)).size;
  };
  await expect.poll(workersSeen).toBe(2);
  await pm2("reload", "server");
  await expect.poll(workersSeen).toBe(4);
  expect(answers.map(({ visits }) => visits)).toEqual(answers.map((_, at) => at + 1));
  const workers: { pm2_env: { unstable_restarts: number } }[] = JSON.parse(
    (await pm2("jlist")).stdout,
  );
  expect(workers.map((worker) => worker.pm2_env.unstable_restarts)).toEqual([0, 0]);
});
