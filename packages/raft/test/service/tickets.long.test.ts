/** The example service, installed from the packed tarball and run as four processes. */

import { type ChildProcess, execFileSync, execSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { freeAddresses } from "@titan/platform";
import { transformSync } from "esbuild";
import { expect, onTestFinished, test } from "vitest";

const PACKAGE = join(import.meta.dirname, "..", "..");
const SOURCE = readFileSync(join(PACKAGE, "examples", "tickets.ts"), "utf8");
const IDS = [1, 2, 3, 4];
const MAX_SALES = 50_000;

function install(directory: string): void {
  const script = `
    import { writeFileSync } from "node:fs";
    import { manifestFor, pack } from "./scripts/release/tarballs.mjs";
    const [, directory] = process.argv;
    const files = pack(directory, ["@titan/raft"]);
    writeFileSync(directory + "/package.json", manifestFor(files));`;
  const root = join(PACKAGE, "..", "..");
  execFileSync(process.execPath, ["--input-type=module", "-e", script, directory], { cwd: root });
  execSync("npm install --offline --no-audit --no-fund", { cwd: directory });
  writeFileSync(join(directory, "tickets.mjs"), transformSync(SOURCE, { loader: "ts" }).code);
}

class Cluster {
  readonly directory = mkdtempSync(join(tmpdir(), "titan-raft-tickets-"));
  readonly #children = new Map<number, ChildProcess>();
  /** Four for Raft, then four for HTTP. */
  readonly #addresses: readonly string[];

  constructor(addresses: readonly string[]) {
    this.#addresses = addresses;
  }

  /** Always with the same arguments, as a supervisor would. */
  async start(id: number): Promise<void> {
    const raft = this.#addresses;
    const port = raft[3 + id]?.split(":")[1];
    const members = id === 4 ? raft[1] : raft.slice(0, 3).join();
    const child = spawn(
      process.execPath,
      ["tickets.mjs", id, port, raft[id - 1], members].map(String),
      {
        cwd: this.directory,
        stdio: ["ignore", "pipe", "inherit"],
      },
    );
    this.#children.set(id, child);
    await new Promise((resolve, reject) => {
      child.stdout.once("data", resolve);
      child.once("exit", (code) => reject(new Error(`node ${id} exited with ${code}`)));
    });
  }

  async kill(id: number): Promise<void> {
    const child = this.#children.get(id);
    if (child?.kill("SIGKILL") === true) await once(child, "exit");
  }

  /** Sells a ticket to `holder`, or reads. Undefined if the process does not answer. */
  call(id: number, holder?: string): Promise<Answer | undefined> {
    const init = holder === undefined ? {} : { method: "POST", body: holder };
    return fetch(`http://${this.#addresses[3 + id]}/`, init)
      .then((response) => response.json() as Promise<Answer>)
      .catch(() => undefined);
  }

  async read(id: number): Promise<{ holders: string[]; leader: number }> {
    for (let attempt = 1; ; attempt += 1) {
      const { holders, leader, error } = (await this.call(id)) ?? {};
      if (holders !== undefined && leader !== undefined) return { holders, leader };
      if (attempt === 10) throw new Error(`node ${id} serves no read: ${error}`);
    }
  }
}

interface Answer {
  readonly ticket?: number;
  readonly holders?: string[];
  readonly leader?: number;
  readonly error?: string;
  readonly outcome?: string;
}

test("the ticket service example has at most 30 lines", () => {
  expect(SOURCE.trimEnd().split("\n").length).toBeLessThanOrEqual(30);
});

test("each acknowledged sale is applied once, through a join, five leader kills and a restart", async () => {
  const cluster = new Cluster(await freeAddresses(8));
  const answers = new Map<string, Answer | undefined>();
  const selling = new AbortController();
  onTestFinished(async () => {
    selling.abort();
    await Promise.all(IDS.map((id) => cluster.kill(id)));
    rmSync(cluster.directory, { recursive: true, force: true });
  });
  const sold = new Map<number, number>();
  const sell = async (id: number, seller: number): Promise<void> => {
    for (let sale = 0; !selling.signal.aborted && sale < MAX_SALES; sale += 1) {
      const holder = `${id}/${seller}/${sale}`;
      const answer = await cluster.call(id, holder);
      answers.set(holder, answer);
      if (answer?.ticket !== undefined) sold.set(id, (sold.get(id) ?? 0) + 1);
      await pause(answer === undefined ? 100 : 10);
    }
  };
  const expectSales = async (ids: readonly number[]): Promise<void> => {
    sold.clear();
    const least = (): number => Math.min(...ids.map((id) => sold.get(id) ?? 0));
    await expect.poll(least, { timeout: 120_000 }).toBeGreaterThan(10);
  };

  install(cluster.directory);
  await Promise.all([1, 2, 3].map((id) => cluster.start(id)));
  const sellers = IDS.flatMap((id) => [sell(id, 1), sell(id, 2)]);
  await expectSales([1, 2, 3]);
  await cluster.start(4);
  for (let kill = 1; kill <= 5; kill += 1) {
    await expectSales(IDS);
    const { leader } = await cluster.read(4);
    await cluster.kill(leader);
    await expectSales(IDS.filter((id) => id !== leader));
    await cluster.start(leader);
  }
  await Promise.all(IDS.map((id) => cluster.kill(id)));
  await Promise.all(IDS.map((id) => cluster.start(id)));
  await expectSales(IDS);
  selling.abort();
  await Promise.all(sellers);

  const { holders } = await cluster.read(1);
  expect(new Set(holders).size).toBe(holders.length);
  const misplaced = [...answers].filter(([holder, answer]) => {
    if (answer?.ticket !== undefined) return holders[answer.ticket - 1] !== holder;
    return answer?.outcome === "not-applied" && holders.includes(holder);
  });
  expect(misplaced).toEqual([]);
  for (const id of IDS) expect((await cluster.read(id)).holders).toEqual(holders);
}, 300_000);
