/** Whether a real process exits while the gRPC request of a call that has given up is unanswered. */
import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { PROBE_KEY } from "./fakes/fake-direct.js";
import { FakeNode } from "./fakes/fake-node.js";
import { afterTest } from "./fakes/harness.js";

const CARRIERS = ["unary", "stream", "direct"] as const;
type Carrier = (typeof CARRIERS)[number];
const SDK = new URL("../dist/index.js", import.meta.url).href;

/**
 * Runs `steps` in a process, against a node that answers no `compareAndSet`, and sends only the first
 * page of a scan. They can call `giveUp`, which aborts a `tryLock` once its request has
 * arrived.
 * @returns what the process printed, and the number of those requests
 */
async function run(carrier: Carrier, steps: string) {
  const node = await FakeNode.start(0, true, carrier === "direct" ? carrier : "grpc");
  afterTest(() => node.kill());
  node.beforePage = (page) => (page === 0 ? undefined : new Promise(() => {}));
  const program = `
    import { once } from "node:events";
    import { TitanClient } from ${JSON.stringify(SDK)};
    const options = { pipelining: ${carrier !== "unary"}, discovery: false, timeoutMs: 600_000 };
    const client = new TitanClient({ endpoints: ["${node.endpoint}"], ...options });
    if (${carrier === "direct"}) while ((await client.get("${PROBE_KEY}")) === undefined);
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

test.each(CARRIERS)(
  "a script exits before its cleanup has used up its ten tries (%s)",
  async (carrier) => {
    const { output, requests } = await run(carrier, "await giveUp();");
    expect(output).toBe("CLIENT_ABORTED\n");
    expect(requests).toBeLessThan(10);
  },
);

test.each(CARRIERS)("an open scan still keeps the process alive (%s)", async (carrier) => {
  const steps = `
      for (const key of "abcde") await client.put(key, "value");
      await client.entries().next();
      await giveUp();
      setTimeout(() => process.stdout.write("alive", () => process.exit()), 3_000).unref();`;
  expect((await run(carrier, steps)).output).toBe("CLIENT_ABORTED\nalive");
});

test.each(CARRIERS)("a script that does not close its idle client exits (%s)", async (carrier) => {
  const steps = `await client.put("k", "v"); console.log(await client.get("k"));`;
  expect((await run(carrier, steps)).output).toBe("v\n");
});
