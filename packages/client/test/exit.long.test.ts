/** Whether a real process exits while the gRPC request of a call that has given up is unanswered. */
import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { afterTest, startNode } from "./fakes/harness.js";

const SDK = new URL("../dist/index.js", import.meta.url).href;

/**
 * Runs `steps` in a process, against a node that answers no `compareAndSet`, and sends only the first
 * page of a scan. They can call `giveUp`, which aborts a `tryLock` once its request has
 * arrived.
 * @returns what the process printed, and the number of those requests
 */
async function run(pipelining: boolean, steps: string) {
  const node = await startNode();
  node.beforePage = (page) => (page === 0 ? undefined : new Promise(() => {}));
  const program = `
    import { once } from "node:events";
    import { TitanClient } from ${JSON.stringify(SDK)};
    const options = { pipelining: ${pipelining}, discovery: false, timeoutMs: 600_000 };
    const client = new TitanClient({ endpoints: ["${node.endpoint}"], ...options });
    async function giveUp() {
      const stop = new AbortController();
      void once(process.stdin.resume(), "end").then(() => stop.abort());
      await client.tryLock("lock", { signal: stop.signal }).catch(({ code }) => console.log(code));
    }
    ${steps}`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  afterTest(() => void child.kill("SIGKILL"));
  let requests = 0;
  node.misbehave = (method) => {
    if (method !== "compareAndSet") return undefined;
    requests += 1;
    child.stdin.end();
    return new Promise(() => {});
  };
  const output = await text(child.stdout);
  return { output, requests };
}

test.each([true, false])(
  "a script exits before its cleanup has used up its ten tries (pipelining: %s)",
  async (pipelining) => {
    const { output, requests } = await run(pipelining, "await giveUp();");
    expect(output).toBe("CLIENT_ABORTED\n");
    expect(requests).toBeLessThan(10);
  },
);

test.each([true, false])(
  "an open scan still keeps the process alive (pipelining: %s)",
  async (pipelining) => {
    const steps = `
      for (const key of "abcde") await client.put(key, "value");
      await client.entries().next();
      await giveUp();
      setTimeout(() => process.stdout.write("alive", () => process.exit()), 3_000).unref();`;
    expect((await run(pipelining, steps)).output).toBe("CLIENT_ABORTED\nalive");
  },
);
