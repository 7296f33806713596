/** The async context of functions that only clients take. The examples test the other functions. */
import { AsyncLocalStorage } from "node:async_hooks";
import { expect, onTestFinished, test } from "vitest";
import { TitanClient as FetchClient } from "../src/fetch/index.js";
import type { Interceptor, TitanClient } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";

const context = new AsyncLocalStorage<string>();

function start() {
  const server = createTestServer({ clock: "stopped" });
  onTestFinished(() => server.close().finally(() => context.disable()));
  const notes: { readonly event: string; readonly caller: string | undefined }[] = [];
  const note = (event: string): void => void notes.push({ event, caller: context.getStore() });
  const interceptor: Interceptor = ({ method }, next) => {
    note(method);
    return next();
  };
  const client = context.run("opener", () =>
    server.client({ interceptors: [interceptor], logger: ({ event }) => note(event) }),
  );
  const seenBy = (event: string) =>
    notes.filter((one) => one.event === event).map(({ caller }) => caller);
  return { server, client, note, seenBy };
}

/** Grace calls while Ada's function runs, and so joins the next round. */
async function updateInTwoRounds(update: (change: () => string) => Promise<unknown>) {
  let second: Promise<unknown> | undefined;
  await context.run("ada", update, () => {
    second ??= context.run("grace", update, () => "second");
    return "first";
  });
  await second;
}

test("interceptors of batched updates run in the async context of one of the batch's callers", async () => {
  const { client, seenBy } = start();
  await updateInTwoRounds((change) => client.update("k", change));
  expect(seenBy("get")).toEqual(["ada", "grace"]);
  expect(seenBy("compareAndSet")).toEqual(["ada", "grace"]);
});

test("a shared write is intercepted in the context of an update that changed the value", async () => {
  const { client, seenBy } = start();
  await Promise.all([
    context.run("ada", () => client.update("k", () => undefined)),
    context.run("grace", () => client.update("k", () => "new")),
  ]);
  expect(seenBy("compareAndSet")).toEqual(["grace"]);
});

test("siblings are merged in the context of the update that reads them", async () => {
  const { client, note, seenBy } = start();
  await client.admin.createKeyspace("carts", { quorum: true });
  const merge = (a: string, b: string): string => {
    note("merge");
    return a + b;
  };
  const carts = client.quorum("carts", { merge });
  await updateInTwoRounds((change) =>
    carts.update("k", async () => {
      await carts.put("k", "sibling");
      return change();
    }),
  );
  expect(seenBy("merge")).toEqual(["grace"]);
});

test("a snapshot that has to wait is opened in its caller's context", async () => {
  const { client, seenBy } = start();
  const callers = ["a", "b", "c", "d", "e"];
  await Promise.all(callers.map((name) => context.run(name, () => client.snapshot())));
  expect(seenBy("openSnapshot")).toEqual(callers);
});

test("retries are logged in the caller's async context, and connections in the client creator's", async () => {
  const { server, client, seenBy } = start();
  server.failNext();
  await Promise.all([context.run("ada", () => client.get("k")), server.advance(1_000)]);
  expect(seenBy("retry")).toEqual(["ada"]);
  expect(seenBy("connected")).toEqual(["opener", "opener"]);
});

test("a mirror's listener runs in the context that added it", async () => {
  const { client, note, seenBy } = start();
  const mirror = await context.run("ada", () => client.mirror({ prefix: "k" }));
  const heard = new Promise<void>((resolve) => {
    context.run("grace", () => mirror.onChange(() => resolve(note("change"))));
  });
  await Promise.all([heard, context.run("writer", () => client.put("k", "v"))]);
  expect(seenBy("change")).toEqual(["grace"]);
});

test.each<[string, (client: TitanClient) => Promise<{ readonly signal: AbortSignal }>]>([
  ["lock", (client) => client.lock("k")],
  ["lease", async (client) => client.lease()],
  ["leadership", (client) => client.election("k").campaign("ada")],
])("the abort signal of a %s fires in the async context of its holder", async (_, acquire) => {
  const { client, note, seenBy } = start();
  const { signal } = await context.run("ada", acquire, client);
  signal.addEventListener("abort", () => note("abort"));
  await context.run("grace", () => client.close());
  expect(seenBy("abort")).toEqual(["ada"]);
});

test("a lease is renewed in the context that created it", async () => {
  const { server, client, seenBy } = start();
  const lease = context.run("ada", () => client.lease({ ttlMs: 3_000 }));
  await context.run("grace", () => lease.put("k", "v"));
  await server.advance(1_500);
  expect(seenBy("compareAndSet")).toEqual(["ada"]);
});

test("the request that carries all watches is sent in the opener's context", async () => {
  const { server, note, seenBy } = start();
  const fetch = (url: string): Promise<Response> => {
    note(url.slice(url.lastIndexOf("/") + 1));
    return new Promise(() => {});
  };
  const options = { url: "http://127.0.0.1", fetch, multiplexing: true };
  await using client = context.run("opener", () => new FetchClient(options, server.ports));
  const watch = client.watch();
  const next = context.run("ada", () => watch.next());
  await server.advance(100);
  await Promise.all([next, watch.return?.()]);
  expect(seenBy("WatchMany")).toEqual(["opener"]);
});
