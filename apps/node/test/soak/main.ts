/**
 * A primary of three nodes, a follower, a restorer and a standby run under a light load. The first
 * half has splits, kills, and an outage of the target that takes 10 of 45 minutes. In the second half,
 * memory, descriptors and disk use must level off. Then the standby is promoted and compared.
 *
 * A check that needs a longer run is printed, but does not decide the exit code.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil, withTemporaryDirectory } from "@titan/testkit";
import { TestRandom } from "@titan/testkit/world";
import { describe, readFlags, runSuite, say, within } from "../harness/suite.js";
import { TOTAL, totalOf } from "../support/accounts.js";
import { HISTORY_BYTES, Sites, WAIT_MS } from "./sites.js";
import { assertLevel, Usage } from "./usage.js";
import { CHURN_PREFIX, Workload } from "./workload.js";

const FULL_MINUTES = 45;
// The churn is in KiB overwritten per second. The default fills the history twice in ten minutes.
const flags = readFlags({ minutes: FULL_MINUTES, churn: 84 });

const DURATION_MS = flags.minutes * 60_000;
/** The real length of one minute of the schedule, which is scaled to `--minutes`. */
const MINUTE_MS = DURATION_MS / FULL_MINUTES;
const OUTAGE_MS = 10 * MINUTE_MS;
const CHURN_BYTES = flags.churn * 1024;
const IS_FULL = flags.minutes >= FULL_MINUTES;
const SAMPLE_MS = Math.max(4_000, MINUTE_MS / 6);
const MAX_PAUSE_MS = 60_000;
const PAUSE = /while no cut was taken: moments from (\S+) until (\S+) cannot/;

class Soak {
  readonly #sites: Sites;
  readonly #workload: Workload;
  readonly #usage: Usage;
  readonly #verdicts: string[] = [];
  readonly #failed: string[] = [];
  /** The sums of all accounts that were read from the standby. */
  readonly #totals: number[] = [];
  /** When the follower or a node of the primary was down, by the wall clock. */
  readonly #downtimes: { readonly fromMs: number; readonly toMs: number }[] = [];
  #startedMs = performance.now();

  constructor(sites: Sites) {
    this.#sites = sites;
    this.#workload = new Workload(sites.from, new TestRandom(flags.seed));
    this.#usage = new Usage(sites);
  }

  /** @returns the checks that failed */
  async run(): Promise<string[]> {
    await this.#check("the standby loads the first base", () => this.#prepare());
    if (this.#failed.length === 0) {
      await this.#underLoad();
      await this.#switchOver();
    }
    for (const [name, series] of this.#usage.series) {
      await this.#check(`${name}: levels off`, () => assertLevel(series), IS_FULL);
    }
    for (const [name, { output }] of this.#sites.processes) {
      const lines = output.split("\n").filter((line) => !/"event":"base"|was paused/.test(line));
      say(`--- ${name}\n${lines.slice(this.#failed.length > 0 ? -100 : -10).join("\n")}`);
    }
    for (const verdict of this.#verdicts) say(verdict);
    return this.#failed;
  }

  async #prepare(): Promise<void> {
    await this.#workload.prepare();
    this.#sites.follower.start();
    await until("the first base", async () => (await this.#sites.intervals()).length > 0);
    this.#sites.restorer.start();
    await this.#caughtUp();
  }

  async #underLoad(): Promise<void> {
    const over = new AbortController();
    const { signal } = over;
    this.#startedMs = performance.now();
    const schedule = async (): Promise<void> => {
      await this.#check("the splits, kills and outage are survived", () => this.#injectFaults());
      const isInTime = this.#elapsedMs < 27 * MINUTE_MS;
      const assertInTime = () => assert.ok(isInTime, "they ended late");
      await this.#check("the faults end before levels are compared", assertInTime, IS_FULL);
      await this.#at(FULL_MINUTES);
      over.abort();
    };
    await Promise.all([
      schedule(),
      this.#check("resources are sampled", () => this.#sample(signal)),
      this.#check("the standby shows whole transfers", () => this.#audit(signal)),
      this.#check("the load and its watches lose and repeat nothing", async () => {
        await this.#workload.run(DURATION_MS, CHURN_BYTES, signal);
        assert.deepEqual(this.#workload.problems, []);
        return JSON.stringify(this.#workload.rounds);
      }),
    ]);
    await this.#check("no process exits by itself", () => {
      const ended = [...this.#sites.processes].filter(([, one]) => one.unexpectedEnding);
      assert.ok(ended.length === 0, ended.map(([name]) => name).join(", "));
    });
  }

  async #injectFaults(): Promise<void> {
    await this.#split(1, 2);
    await this.#kill(2, "node1");
    await this.#kill(3, "follower");
    await this.#kill(4, "restorer");
    await this.#kill(5, "standby");
    await this.#at(6);
    await this.#caughtUp();
    await this.#outage();
    await this.#kill(17, "node3");
    await this.#kill(18, "restorer");
  }

  async #outage(): Promise<void> {
    const sites = this.#sites;
    const watch = sites.from.watch({ prefix: CHURN_PREFIX });
    await watch.next();
    const { position } = watch;
    await watch.return?.();
    const fromMs = Date.now();
    sites.setTarget("down");
    this.#log("the target is down");
    try {
      await this.#split(7, 3);
      await this.#kill(11, "node2");
      await sleep(Math.max(0, fromMs + OUTAGE_MS - Date.now()));
      const resume = async (): Promise<void> => {
        const signal = AbortSignal.timeout(60_000);
        const events = sites.from.watch({ prefix: CHURN_PREFIX, from: position, signal });
        for await (const { type } of events) if (type === "put") return;
      };
      await this.#check(
        "the outage outlasts the nodes' history",
        () => assert.rejects(resume, { code: "CLIENT_COMPACTED" }),
        (CHURN_BYTES * OUTAGE_MS) / 1000 > 1.5 * HISTORY_BYTES,
      );
      // The next follower must upload this one's spool. It cannot start while the target is down.
      await sites.follower.kill();
    } finally {
      sites.setTarget("up");
    }
    const toMs = Date.now();
    this.#downtimes.push({ fromMs: toMs, toMs });
    sites.follower.start();
    this.#log("killed follower; the target is up");
    await this.#check("cuts go on in the outage", () => this.#assertCovered(fromMs, toMs), IS_FULL);
  }

  /** Elections and a busy machine cause short periods without cuts, which lose no change. */
  async #assertCovered(fromMs: number, toMs: number): Promise<string> {
    const intervals = await until("the upload of the spool", async () => {
      const all = await this.#sites.intervals();
      return all.some((one) => one.toMs >= toMs) && all;
    });
    const pausesMs = intervals.map(
      (one, at) => Math.min(toMs, one.fromMs) - Math.max(fromMs, intervals[at - 1]?.toMs ?? 0),
    );
    const longestMs = Math.max(0, ...pausesMs);
    const totalMs = pausesMs.reduce((sum, one) => sum + Math.max(0, one), 0);
    const text = `no cuts for ${totalMs} of ${toMs - fromMs} ms, at most ${longestMs} ms at a time`;
    assert.ok(longestMs <= OUTAGE_MS / 5, text);
    return text;
  }

  async #switchOver(): Promise<void> {
    const sites = this.#sites;
    const { follower, restorer } = sites;
    await this.#check("the primary is exact", () => this.#workload.compare(sites.from));
    await this.#check("the follower stops with 0", async () => {
      assert.equal((await within(follower.terminate(), WAIT_MS, "the follower")).code, 0);
    });
    await sites.primary.close();
    await this.#check("the backup is intact", () => sites.verify());
    await this.#check("the only gaps are pauses at kills", () => this.#assertOnlyPauses());
    await this.#check("the promotion and the restorer exit with 0", async () => {
      await sites.promote();
      assert.equal((await within(restorer.ended(), WAIT_MS, "the restorer")).code, 0);
    });
    await this.#check("the promoted standby is exact", () => this.#workload.compare(sites.to));
    await this.#check("the promoted standby accepts writes", async () => {
      await sites.to.put("promoted", "yes");
    });
  }

  /** A cut that is five seconds late leaves a gap, but the next one must have its changes. */
  #assertOnlyPauses(): string {
    const { follower, restorer } = this.#sites;
    const warnings = (follower.output + restorer.output).match(/.*has a gap.*/g) ?? [];
    for (const warning of warnings) {
      const [, from = "", to = ""] = PAUSE.exec(warning) ?? assert.fail(warning);
      const [fromMs, toMs] = [Date.parse(from), Date.parse(to)];
      const isAtKill = this.#downtimes.some((down) => down.fromMs <= toMs && fromMs <= down.toMs);
      assert.ok(isAtKill && toMs - fromMs < MAX_PAUSE_MS, warning);
    }
    // The count is stored in the backup, so it outlives followers and retention.
    assert.equal([...follower.output.matchAll(/"gaps":(\d+)/g)].at(-1)?.[1], `${warnings.length}`);
    return `${warnings.length} pauses`;
  }

  async #sample(signal: AbortSignal): Promise<void> {
    say("Samples are memory/descriptors/Raft log/other disk use, with sizes in MiB.");
    let last = { atMs: 0, cpuSeconds: 0 };
    for (let count = 0; !signal.aborted; count += 1) {
      const line = this.#usage.sample(this.#elapsedMs / DURATION_MS);
      if (count % 3 === 0) {
        const now = { atMs: this.#elapsedMs, cpuSeconds: this.#usage.cpuSeconds };
        const cores = (1000 * (now.cpuSeconds - last.cpuSeconds)) / (now.atMs - last.atMs);
        this.#log(count === 0 ? line : `${line}  cores ${cores.toFixed(2)}`);
        last = now;
      }
      await sleep(SAMPLE_MS);
    }
  }

  async #audit(signal: AbortSignal): Promise<string> {
    // This is a separate function because, inside the loop, the compiled form of `using` would
    // rethrow one error in all later rounds.
    const read = async (): Promise<void> => {
      await using snapshot = await this.#sites.to.snapshot();
      this.#totals.push(await totalOf(snapshot.entries({ prefix: "account/" })));
    };
    while (!signal.aborted) {
      try {
        await read();
      } catch (error) {
        // The standby may be down, or a killed restorer may have left a delta unfinished.
        this.#log(`the standby was not read: ${describe(error)}`);
      }
      await sleep(SAMPLE_MS);
    }
    assert.deepEqual([...new Set(this.#totals)], [TOTAL]);
    return `${this.#totals.length} reads`;
  }

  async #split(minute: number, shards: number): Promise<void> {
    const { from } = this.#sites;
    await this.#at(minute);
    await until(`${shards} shards`, async () => {
      if ((await from.status()).cluster?.shards.length === shards) return true;
      // `growShards` is refused while a replica is catching up, so it is retried.
      await from.alter.growShards(shards);
      return false;
    });
    this.#log(`split into ${shards} shards`);
  }

  async #kill(minute: number, name: string): Promise<void> {
    const { processes, follower, restorer } = this.#sites;
    const victim = processes.get(name)!;
    await this.#at(minute);
    const fromMs = Date.now();
    await victim.kill();
    this.#log(`killed ${name}`);
    victim.start();
    if (victim === follower || victim === restorer) await this.#caughtUp();
    else await within(victim.listening(), WAIT_MS, `${name} to serve`);
    if (victim !== restorer && name !== "standby")
      this.#downtimes.push({ fromMs, toMs: Date.now() });
  }

  async #caughtUp(): Promise<void> {
    const nowMs = Date.now();
    await until("the standby to catch up", async () => {
      const { cluster } = await this.#sites.to.status();
      return Date.parse(cluster?.standby?.moment ?? "") >= nowMs;
    });
  }

  /** Records a verdict, and never rejects. `work` may return a text with details. */
  async #check(claim: string, work: () => unknown, isEnforced = true): Promise<void> {
    const note = isEnforced ? "" : " [not judged: the run is too short]";
    try {
      const details = await work();
      this.#verdicts.push(
        `ok   ${claim}${typeof details === "string" ? `: ${details}` : ""}${note}`,
      );
    } catch (error) {
      const verdict = `${isEnforced ? "FAIL" : "no  "} ${claim}: ${describe(error)}${note}`;
      this.#verdicts.push(verdict);
      if (!isEnforced) return;
      this.#log(verdict);
      this.#failed.push(`Not met: ${claim}`);
    }
  }

  get #elapsedMs(): number {
    return performance.now() - this.#startedMs;
  }

  #at(minute: number): Promise<void> {
    return sleep(Math.max(0, minute * MINUTE_MS - this.#elapsedMs));
  }

  #log(text: string): void {
    say(`${new Date(this.#elapsedMs).toISOString().slice(11, 19)} ${text}`);
  }
}

/** Polls slowly, to keep the load light. */
function until<Found>(what: string, probe: () => Promise<Found | false>): Promise<Found> {
  return waitUntil<Found>(() => sleep(1_000).then(probe), { what, timeoutMs: WAIT_MS });
}

await runSuite({ success: "All judged checks passed.", seed: flags.seed }, () =>
  withTemporaryDirectory("titan-soak", async (directory) => {
    assert.ok(process.platform === "linux", "this suite needs Linux");
    assert.ok(DURATION_MS >= 60_000 && DURATION_MS <= 14_400_000, "--minutes must be 1 to 240");
    assert.ok(CHURN_BYTES >= 1024 && CHURN_BYTES <= 896 * 1024, "--churn must be 1 to 896");
    await using sites = await Sites.start(directory, Math.max(20_000, 3 * MINUTE_MS));
    return await new Soak(sites).run();
  }),
);
