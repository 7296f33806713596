/** `init` asks empty nodes to create their cluster, and waits until it serves. */

import type { InitStatus } from "@titan/client";
import { CommandFailure, UsageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { isClientError, UNAVAILABLE_CODES } from "../failure.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import type { ByteClient } from "../ports.js";
import { DAY_MS } from "../quantities.js";
import { sleep } from "../system/clock.js";

const DEFAULT_WAIT_MS = 60_000;
const POLL_MS = 100;
/** An endpoint that is down delays each round by this long at most. */
const MAX_CALL_MS = 3_000;

const HELP = `
Nodes on loopback need no init. A node without its data is identical to a new one, so running this
command states that the cluster is new; if data is merely missing, mount it instead.
If --wait runs out, it names the missing nodes, and exits with 4, or with 5 once it has asked a node to
create the cluster. It can be repeated.

Examples:
  titan init --endpoint 10.0.0.1:7420 --tls-ca-file certs/ca.crt --token-file root.token
`;

interface Node {
  readonly endpoint: string;
  readonly client: ByteClient;
}

/** A node's state. One that is silent is its own missing node. */
type Answer = InitStatus & { readonly node: Node; readonly isSilent: boolean };

export function registerInit(program: CliCommand): void {
  program
    .define("init", "[options]", "create a cluster from empty nodes")
    .description(
      "Creates a cluster, and waits until it serves. Every endpoint must answer, and all nodes of " +
        "--peers must be running, with the same list and empty data directories. It needs their " +
        "root token, if they have one. If an endpoint belongs to a cluster already, it changes nothing and succeeds.",
    )
    .durationOption("--wait <duration>", "how long to wait for the nodes (default: 1m)", DAY_MS)
    .examples(HELP)
    .run(init);
}

async function init(context: CommandContext, { wait }: { wait?: number }): Ending {
  // Each endpoint gets a client of its own, because a shared one avoids nodes without a cluster.
  const nodes = await Promise.all(
    context.endpoints.map(async (endpoint) => ({
      endpoint,
      client: await context.connect(endpoint),
    })),
  );
  try {
    const { clusterId, created } = await awaitCluster(nodes, context, wait ?? DEFAULT_WAIT_MS);
    const text = created
      ? `Created cluster ${clusterId}.\n`
      : `Cluster ${clusterId} exists already; nothing was changed.\n`;
    await context.print.answer({ clusterId, created }, () => text);
  } finally {
    await Promise.allSettled(nodes.map(({ client }) => client.close()));
  }
}

async function awaitCluster(
  nodes: readonly Node[],
  context: CommandContext,
  waitMs: number,
): Promise<{ readonly clusterId: string; readonly created: boolean }> {
  const { clock } = context.ports;
  const endMs = clock.monotonicMs() + waitMs;
  /** The endpoint that was first seen with each list of initial members. */
  const lists = new Map<string, string>();
  let hasAsked = false;
  let reported = "";
  for (;;) {
    const answers = await survey(nodes, context);
    const clusterId = clusterOf(answers);
    if (clusterId !== undefined && (!hasAsked || isServing(answers))) {
      return { clusterId, created: hasAsked };
    }
    const missing = describeMissing(answers);
    const founder = clusterId === undefined ? chooseFounder(answers, lists) : undefined;
    const isLate = clock.monotonicMs() >= endMs;
    // Even the shortest wait has time for one request.
    if (isLate && (hasAsked || founder === undefined)) throw timedOut(clusterId, missing, hasAsked);
    if (missing !== reported && missing !== "") {
      await context.print.aside(`waiting for ${missing}`, { waitingFor: missing });
    }
    reported = missing;
    if (founder !== undefined) {
      hasAsked = true;
      await ask(founder, context, false);
    }
    await sleep(clock, POLL_MS, context.call.signal);
  }
}

/** Gets the state of every endpoint. A refusal counts only if no other endpoint has a cluster. */
async function survey(nodes: readonly Node[], context: CommandContext): Promise<Answer[]> {
  const results = await Promise.allSettled(nodes.map((node) => ask(node, context, true)));
  const answers = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  const refusal = results.find((result) => result.status === "rejected");
  if (refusal === undefined || answers.some(({ clusterId }) => clusterId !== undefined)) {
    return answers;
  }
  throw refusal.reason;
}

/** @throws ClientError that waiting would not cure */
async function ask(node: Node, { call }: CommandContext, dryRun: boolean): Promise<Answer> {
  const options = { ...call, timeoutMs: Math.min(call.timeoutMs, MAX_CALL_MS) };
  try {
    return { ...(await node.client.admin.init({ ...options, dryRun })), node, isSilent: false };
  } catch (error) {
    if (!isClientError(error)) throw error;
    if (!UNAVAILABLE_CODES.has(error.code) || error.metadata["layer"] === "tls") throw error;
    const missing = [{ nodeId: "", address: node.endpoint, problem: error.message }];
    return { node, isSilent: true, clusterId: undefined, serving: false, founders: [], missing };
  }
}

/** @throws UsageError if the endpoints belong to several clusters */
function clusterOf(answers: readonly Answer[]): string | undefined {
  const ids = [...new Set(answers.flatMap(({ clusterId }) => clusterId ?? []))];
  if (ids.length <= 1) return ids[0];
  throw new UsageError(
    `the endpoints belong to different clusters (${ids.join(", ")}): titan doctor shows their nodes`,
  );
}

/** Whether the new cluster serves, and no endpoint that answers is still on its way into it. */
function isServing(answers: readonly Answer[]): boolean {
  const involved = answers.filter(
    ({ clusterId, founders }) => clusterId !== undefined || founders.length > 0,
  );
  return involved.every(({ serving }) => serving);
}

/**
 * Chooses none while an endpoint is silent, since that one may have the cluster.
 * @throws UsageError if the endpoints would create different clusters
 */
function chooseFounder(answers: readonly Answer[], lists: Map<string, string>): Node | undefined {
  const willing = answers.filter(({ founders }) => founders.length > 0);
  for (const { founders, node } of willing) lists.getOrInsert(founders.join(","), node.endpoint);
  if (lists.size <= 1)
    return answers.some(({ isSilent }) => isSilent) ? undefined : willing[0]?.node;
  const plans = [...lists].map(([list, endpoint]) => `${endpoint} one of ${list}`);
  throw new UsageError(
    `the endpoints would create different clusters (${plans.join("; ")}): start all nodes with ` +
      "the same --peers, or all but one with --join",
  );
}

/** Names each missing node once, with the first problem that was reported for it. */
function describeMissing(answers: readonly Answer[]): string {
  const all = answers.flatMap(({ missing }) => missing);
  const byAddress = Map.groupBy(all, ({ address }) => address.replace(/^\w+:\/\//, ""));
  const lines = [...byAddress].map(([address, reports]) => {
    const { nodeId = "", problem = "" } = reports.find((one) => one.nodeId) ?? reports[0] ?? {};
    return `${nodeId === "" ? address : `${nodeId} at ${address}`} (${problem})`;
  });
  return lines.join("; ");
}

function timedOut(clusterId: string | undefined, missing: string, hasAsked: boolean): Error {
  const state =
    clusterId === undefined
      ? "no cluster was created in time"
      : `cluster ${clusterId} was created, but does not serve yet`;
  return new CommandFailure(missing === "" ? state : `${state}; missing: ${missing}`, {
    code: "CLIENT_TIMEOUT",
    advice:
      clusterId === undefined
        ? "Start every endpoint, and every node of --peers with the same list; then run titan init again. A node with --join only joins."
        : "`titan doctor` shows why.",
    outcome: hasAsked ? "unknown" : "not-applied",
    exitCode: hasAsked ? EXIT.unknown : EXIT.unavailable,
  });
}
