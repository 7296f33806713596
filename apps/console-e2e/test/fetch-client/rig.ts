/** A node behind a load balancer, and the tests that hold in every runtime. */
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { TestCluster } from "@titan/node/testing";
import { HttpBalancer } from "@titan/testkit";
import { build } from "esbuild";
import { expect } from "vitest";
import { CASES, type Scenario, timeoutMs, toJson } from "./scenarios.js";

export type Run = (scenario: Scenario, argument: string) => Promise<unknown>;

export interface Rig extends AsyncDisposable {
  readonly balancer: HttpBalancer;
  /** `HOST:PORT` of the node's own API. */
  readonly api: string;
  readonly grpc: string;
  readonly client: TitanClient;
}

/** The balancer's own origin may call the API. */
export async function startRig(): Promise<Rig> {
  const balancer = await HttpBalancer.start([], "/titan");
  const cluster = await TestCluster.start({
    nodes: 1,
    shards: 16,
    apiAddr: "127.0.0.1:0",
    apiOrigins: [balancer.origin],
    requestTimeout: timeoutMs,
    waitTimeoutMs: timeoutMs,
  });
  const [api, grpc] = [cluster.node("n1").apiAddress!, cluster.endpoint("n1")];
  balancer.targets = [api];
  const client = new TitanClient({ endpoints: [grpc], timeoutMs });
  const close = async (): Promise<void> => {
    await client.close();
    await balancer[Symbol.asyncDispose]();
    await cluster.shutdown();
  };
  return { balancer, api, grpc, client, [Symbol.asyncDispose]: close };
}

/** Bundles as for a page, so an import of Node.js fails. @param entry relative to this folder */
export async function bundle(entry: string): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [join(import.meta.dirname, entry)],
    bundle: true,
    format: "esm",
    target: "es2022",
    platform: "browser",
    write: false,
  });
  return outputFiles[0]!.text;
}

export async function checkBehaviours(run: Run): Promise<void> {
  for (const [at, { title, gives }] of CASES.entries()) {
    expect.soft(await run("behaviour", String(at)), title).toEqual(JSON.parse(toJson(gives)));
  }
}

export async function checkPortableParts(run: Run, { grpc }: Rig): Promise<void> {
  const { token, ...rest } = (await run("portableParts", "ada")) as { token: string };
  expect(rest).toEqual({ refusal: "TypeError", mirrored: { list: [1, "😀"] } });
  const misused = "TRANSACTION_MISUSED";
  expect(await run("nesting", "nested")).toEqual([misused, misused, "ok", "ok"]);
  await using ada = new TitanClient({ endpoints: [grpc], token, timeoutMs });
  expect((await ada.access.whoAmI()).user).toBe("ada");
}
