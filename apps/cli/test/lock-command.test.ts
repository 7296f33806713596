import { ClientError, type Lock } from "@titan/client";
import { VirtualClock } from "@titan/platform/testing";
import { describe, expect, test, vi } from "vitest";
import type { CliPorts, Environment, LeaseTerm, PassedSignal, ProcessEnd } from "../src/ports.js";
import { GRACE_MS } from "../src/system/end-processes.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A system on which commands end when a test says so. */
class FakeSystem {
  readonly clock = new VirtualClock();
  readonly started: { command: string; args: readonly string[]; env: Environment }[] = [];
  /** Signals that the command got. */
  readonly kills: string[] = [];
  /** The IDs of the command, 1, and its children, for as long as they run. */
  pids = [1];
  /** The IDs of the children that have detached themselves. */
  detached: number[] = [];
  lease: LeaseTerm | undefined;
  end: (end: ProcessEnd) => void = () => {};
  press = (): void => {};
  /** Sends a signal to the process; undefined where nobody hears it. */
  signal: ((signal: PassedSignal) => void) | undefined;

  get ports(): Partial<CliPorts> {
    return {
      clock: this.clock,
      runProcess: (command, args, env, lease) => {
        this.lease = lease;
        this.started.push({ command, args, env });
        const ended = new Promise<ProcessEnd>((resolve) => {
          this.end = (end) => {
            this.pids = this.pids.filter((pid) => pid !== 1);
            resolve(end);
          };
        });
        return {
          ended,
          kill: (signal) => void this.kills.push(signal),
          killAll: (signal, sparesDetached) => {
            if (signal !== 0 && this.pids.length > 0) this.kills.push(signal);
            return sparesDetached ? this.pids : [...this.pids, ...this.detached];
          },
          stopWatchdog() {},
        };
      },
      onInterrupt: (listener) => {
        this.press = listener;
        return () => {};
      },
      onSignal: (listener) => {
        this.signal = listener;
        return () => (this.signal = undefined);
      },
    };
  }

  async advance(ms: number): Promise<void> {
    await turn();
    this.clock.advance(ms);
    await turn();
  }

  async untilStarted(): Promise<void> {
    while (this.started.length === 0) await turn();
  }
}

/** Begins `titan lock ...words`, with a command that is in progress. */
async function locking(words: readonly string[]) {
  const system = new FakeSystem();
  const client = testClient();
  const tryLock = vi.spyOn(client, "tryLock");
  const ended = titan(["lock", ...words], { client, ports: system.ports });
  await system.untilStarted();
  const lock = (await tryLock.mock.results[0]?.value) as Lock;
  const release = vi.spyOn(lock, "release");
  /** The holder notices at its next renewal. */
  const lose = async () => {
    await client.other.delete("k");
    await client.server.advance(5_000);
  };
  return { system, client, lock, release, lose, ended };
}

describe("lock", () => {
  test("runs the command while holding the lock, and passes it the key and token", async () => {
    const words = ["jobs/a", "--ttl", "30s", "--", "make", "-k", "--json", "--"];
    const { system, client, lock, release, ended } = await locking(words);
    const env = { TITAN_LOCK_KEY: "jobs/a", TITAN_LOCK_TOKEN: String(lock.token) };
    expect(system.started).toEqual([{ command: "make", args: ["-k", "--json", "--"], env }]);
    expect(await client.other.getEntry("jobs/a")).toMatchObject({ ttlMs: 30_000 });
    expect(release).not.toHaveBeenCalled();
    system.end({ code: 0 });
    expect(await ended).toMatchObject({ code: 0, stdout: "", stderr: "" });
    expect(release).toHaveBeenCalledOnce();
  });

  test("passes the key to the command as it was typed, regardless of its encoding", async () => {
    const { system, client, ended } = await locking(["--hex", "00ff", "--", "true"]);
    expect(system.started[0]?.env["TITAN_LOCK_KEY"]).toBe("00ff");
    expect([...(await client.stored()).keys()]).toEqual(["00ff"]);
    system.end({ code: 0 });
    await ended;
  });

  test.each<[ProcessEnd, number]>([
    [{ code: 0 }, 0],
    [{ code: 3 }, 3],
    [{ code: 255 }, 255],
    [{ signal: "SIGKILL" }, 137],
    [{ signal: "SIGTERM" }, 143],
  ])("maps the command's result %j to exit code %i", async (end, code) => {
    const { system, release, ended } = await locking(["k", "--", "cmd"]);
    system.end(end);
    expect(await ended).toMatchObject({ code, stdout: "", stderr: "" });
    expect(release).toHaveBeenCalledOnce();
  });

  test("passes signals on, and ends when the command does", async () => {
    const { system, ended } = await locking(["k", "--", "cmd"]);
    system.signal?.("SIGINT");
    system.signal?.("SIGTERM");
    system.signal?.("SIGINT");
    expect(system.kills).toEqual(["SIGINT", "SIGTERM", "SIGINT"]);
    system.end({ code: 7 });
    expect((await ended).code).toBe(7);
    expect(system.signal).toBeUndefined();
  });

  test("holds the lock until the children that outlive the command have exited", async () => {
    const { system, release, ended } = await locking(["k", "--", "cmd"]);
    system.pids.push(2);
    system.end({ code: 3 });
    for (let step = 0; step < 5; step += 1) await system.advance(2_000);
    expect(release).not.toHaveBeenCalled();
    system.pids = [];
    await system.advance(500);
    const { code, stderr } = await ended;
    expect([code, system.kills]).toEqual([3, []]);
    expect(stderr.match(/running \(2\); the lock is held until they exit/g)).toHaveLength(1);
  });

  test.each([
    [[], 3_600_000],
    [["--wait-children", "5s"], 5_000],
  ])("with %j, ends those children after %i ms, and then releases the lock", async (flags, ms) => {
    const { system, release, ended } = await locking(["k", ...flags, "--", "cmd"]);
    system.pids.push(2);
    system.end({ code: 0 });
    await system.advance(ms - 1_000);
    expect(system.kills).toEqual([]);
    await system.advance(1_000);
    expect(system.kills).toEqual(["SIGTERM"]);
    expect(release).not.toHaveBeenCalled();
    system.pids = [];
    await system.advance(100);
    const { code, stderr } = await ended;
    expect([code, stderr]).toEqual([123, expect.stringContaining("--wait-children")]);
    expect(release).toHaveBeenCalledOnce();
  });

  test.each([
    ["SIGTERM", 143],
    ["Ctrl-C", 130],
    ["the loss of the lock", 122],
  ])("ends those children after %s, and exits with %i", async (event, code) => {
    const { system, release, lose, ended } = await locking(["k", "--", "cmd"]);
    system.pids.push(2);
    system.end({ code: 0 });
    await system.advance(100);
    if (event === "SIGTERM") system.signal?.("SIGTERM");
    else if (event === "Ctrl-C") system.press();
    else await lose();
    await system.advance(0);
    expect(system.kills).toEqual(["SIGTERM"]);
    expect(release).not.toHaveBeenCalled();
    system.pids = [];
    await system.advance(100);
    expect((await ended).code).toBe(code);
  });

  test("holds the lock while it ends the children of a command that was killed", async () => {
    const { system, release, ended } = await locking(["k", "--", "cmd"]);
    system.pids.push(2);
    system.end({ signal: "SIGKILL" });
    await system.advance(GRACE_MS);
    expect(system.kills).toEqual(["SIGTERM", "SIGKILL"]);
    expect(release).not.toHaveBeenCalled();
    await system.advance(1_000);
    const { code, stderr } = await ended;
    expect(code).toBe(137);
    expect(stderr).toContain("could not be terminated: 2");
  });

  test("warns of detached processes, which it leaves running", async () => {
    const { system, ended } = await locking(["k", "--", "cmd"]);
    system.detached = [2, 3];
    system.end({ code: 0 });
    const { code, stderr } = await ended;
    expect([code, system.kills]).toEqual([0, []]);
    expect(stderr).toContain("have their own session or ignore SIGHUP");
    expect(stderr).toContain("setsid or nohup (2, 3), which keep running without the lock");
  });

  test("gives the whole grace period while a short lease is being renewed", async () => {
    const { system, client, ended } = await locking(["k", "--ttl", "1s", "--", "cmd"]);
    const deadlines: unknown[] = [];
    system.lease?.onRenewal(() => deadlines.push(system.lease?.leftMs(1)));
    system.pids.push(2);
    system.signal?.("SIGINT");
    system.end({ signal: "SIGINT" });
    for (let ms = 0; ms < GRACE_MS; ms += 100) {
      expect(system.kills).not.toContain("SIGKILL");
      await client.server.advance(100);
      await system.advance(100);
    }
    expect(system.kills).toEqual(["SIGINT", "SIGTERM", "SIGKILL"]);
    expect(deadlines.at(-1)).toBeCloseTo(1_000);
    system.pids = [];
    await system.advance(100);
    expect((await ended).code).toBe(130);
  });

  test("reports a failed release, and exits with the command's code", async () => {
    const { system, release, ended } = await locking(["k", "--", "cmd"]);
    const failure = {
      code: "CLIENT_UNAVAILABLE",
      outcome: "not-applied",
      message: "gone",
    } as const;
    release.mockRejectedValue(new ClientError(failure));
    system.end({ code: 5 });
    expect(await ended).toMatchObject({
      code: 5,
      stdout: "",
      stderr:
        "titan: the lock 'k' could not be released (gone (127.0.0.1:7420)); it expires in 10s at the latest\n",
    });
  });
});

describe("a lock that is lost", () => {
  test("terminates the command, and titan exits with 122", async () => {
    const { system, lose, ended } = await locking(["k", "--", "cmd"]);
    await lose();
    expect(system.kills).toEqual(["SIGTERM"]);
    system.end({ code: 0 });
    await system.advance(100);
    const { code, stdout, stderr } = await ended;
    expect([code, stdout]).toEqual([122, ""]);
    expect(stderr).toContain(
      "the lock is no longer held: its key was deleted or overwritten; the command was terminated",
    );
    expect(stderr).toContain("TITAN_LOCK_TOKEN");
    expect(system.clock.nextInMs).toBeUndefined();
  });

  test("kills the command before the lease expires if the server is unreachable", async () => {
    const { system, client, ended } = await locking(["k", "--", "cmd"]);
    client.gate = new Promise(() => {});
    await client.server.advance(9_500);
    for (let ms = 9_500; ms < 9_900; ms += 100) {
      if (ms === 9_700) expect(system.kills).toEqual(["SIGTERM"]);
      await client.server.advance(100);
      await system.advance(100);
    }
    expect(system.kills.slice(0, 2)).toEqual(["SIGTERM", "SIGKILL"]);
    expect(await client.other.tryLock("k")).toBeUndefined();
    system.end({ signal: "SIGKILL" });
    await system.advance(100);
    expect((await ended).code).toBe(122);
  });

  test("kills a command that does not end in time", async () => {
    const { system, lose, ended } = await locking(["k", "--json", "--", "cmd"]);
    await lose();
    await system.advance(GRACE_MS - 1);
    expect(system.kills).toEqual(["SIGTERM"]);
    await system.advance(1);
    expect(system.kills).toEqual(["SIGTERM", "SIGKILL"]);
    system.end({ signal: "SIGKILL" });
    await system.advance(100);
    const { code, stderr } = await ended;
    expect(code).toBe(122);
    expect(JSON.parse(stderr)).toMatchObject({
      error: { code: "LOCK_LOST", outcome: "unknown", exitCode: 122 },
    });
  });
});

describe("a lock that somebody else holds", () => {
  async function held() {
    const system = new FakeSystem();
    const client = testClient();
    const holder = await client.other.lock("k");
    return { system, client, free: () => holder.release() };
  }

  test("makes titan wait, with a message on a terminal until the lock is free", async () => {
    const { system, client, free } = await held();
    const lock = vi.spyOn(client, "lock");
    const words = ["lock", "k", "--wait", "10m", "--timeout", "2s", "--", "cmd"];
    const ended = titan(words, { client, ports: system.ports, isErrorTerminal: true });
    for (let turns = 0; turns < 5; turns++) await turn();
    expect(system.started).toEqual([]);
    await free();
    await system.untilStarted();
    expect(lock.mock.calls[0]?.[1]).toEqual({
      signal: expect.any(AbortSignal),
      timeoutMs: 600_000,
      ttlMs: 10_000,
    });
    system.end({ code: 0 });
    expect(await ended).toMatchObject({
      code: 0,
      stdout: "",
      stderr: "\r\u001b[Kwaiting for the lock 'k', which another client holds\r\u001b[K",
    });
  });

  test("makes --no-wait exit with 121 without running the command", async () => {
    const { system, client } = await held();
    const words = ["lock", "k", "--no-wait", "--", "cmd"];
    const { code, stdout, stderr } = await titan(words, { client, ports: system.ports });
    expect([code, stdout]).toEqual([121, ""]);
    expect(stderr).toBe("titan: another client holds the lock\nThe command was not run.\n");
    expect(system.started).toEqual([]);
  });

  test("causes LOCK_NOT_FREE and exit code 121 when --wait times out", async () => {
    const { system, client } = await held();
    const timeout = { code: "CLIENT_TIMEOUT", outcome: "unknown", message: "not free" } as const;
    vi.spyOn(client, "lock").mockRejectedValue(new ClientError(timeout));
    const words = ["lock", "k", "--wait", "90s", "--json", "--", "cmd"];
    const { code, stderr } = await titan(words, { client, ports: system.ports });
    expect(code).toBe(121);
    expect(JSON.parse(stderr)).toEqual({
      error: {
        code: "LOCK_NOT_FREE",
        message: "the lock was not acquired within 1m 30s",
        advice: "The command was not run.",
        outcome: "unknown",
        exitCode: 121,
      },
    });
    expect(system.started).toEqual([]);
  });

  test("is no longer awaited after Ctrl-C, and titan exits with 130", async () => {
    const { system, client } = await held();
    const ended = titan(["lock", "k", "--", "cmd"], { client, ports: system.ports });
    for (let turns = 0; turns < 5; turns++) await turn();
    system.press();
    expect(await ended).toMatchObject({ code: 130, stderr: "titan: interrupted\n" });
    expect(system.started).toEqual([]);
  });
});

describe("lock does not run the command", () => {
  test("when no server answers, and exits with 4", async () => {
    const system = new FakeSystem();
    const client = testClient();
    client.failures.push({ code: "CLIENT_UNAVAILABLE", outcome: "not-applied", message: "down" });
    const { code } = await titan(["lock", "k", "--", "cmd"], { client, ports: system.ports });
    expect([code, system.started]).toEqual([4, []]);
  });

  test("when a server does not respond, and exits with 5 rather than the code for a held lock", async () => {
    const system = new FakeSystem();
    const client = testClient();
    const message = "the lock was not free within 5000 ms";
    vi.spyOn(client, "tryLock").mockRejectedValue(
      new ClientError({ code: "CLIENT_TIMEOUT", outcome: "unknown", message }),
    );
    const words = ["lock", "k", "--ttl", "30s", "--", "cmd"];
    const { code, stderr } = await titan(words, { client, ports: system.ports });
    expect([code, system.started]).toEqual([5, []]);
    expect(stderr).toContain(
      "no server answered within 5s (127.0.0.1:7420); if the lock was acquired, it expires in 30s\n",
    );
  });

  test.each([
    [["k"], "missing required argument 'command'"],
    [["k", "--"], "missing required argument 'command'"],
    [["k", "--", ""], "the command is empty"],
    [["", "--", "cmd"], "the key is empty"],
    [["k", "ls", "-l"], "unknown option '-l'; put -- before"],
    [["k", "--ttl", "500ms", "--", "cmd"], "--ttl must be at least 1s"],
    [["k", "--ttl", "25h", "--", "cmd"], "--ttl must be at most"],
    [["k", "--wait", "5", "--", "cmd"], "--wait takes a duration with a unit"],
  ])("%j is a usage error", async (words, message) => {
    const { code, stderr, client } = await titan(["--json", "lock", ...words]);
    expect([code, client.methods]).toEqual([2, []]);
    expect(stderr).toContain(message);
  });

  test("in the interactive shell, where lock is not available", async () => {
    const { code, stderr } = await titan([], { stdin: "LOCK k -- cmd\n" });
    expect(code).toBe(2);
    expect(stderr).toContain("unknown command 'lock'");
  });
});
