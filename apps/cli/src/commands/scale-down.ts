/** `scale-down` removes the highest of a set of numbered nodes, before their processes go away. */

import type { ClusterStatus } from "@titan/client";
import { posixCode } from "@titan/platform";
import { UsageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { failureOf } from "../failure.js";
import { counted } from "../output/format.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import { DAY_MS, parseCount } from "../quantities.js";
import { sleep } from "../system/clock.js";
import { warnOfFewReplicas } from "./cluster.js";
import { askAll } from "./status.js";

interface ScaleDownFlags {
  readonly wait?: number;
  readonly allowFewerReplicas?: true;
  readonly domain?: string;
}

const POLL_MS = 500;
const DEFAULT_WAIT_MS = 3_600_000;
/** A pod that is not running has no address, so several names are tried. */
const NAMES_TO_RESOLVE = 16;

const HELP = `
Exits with 7 if --wait runs out. The nodes then keep draining; repeat the command to keep waiting,
or cancel with \`titan leave NODE --cancel\`.

Example:
  titan scale-down titan 3 && kubectl scale statefulset titan --replicas 3
`;

export function registerScaleDown(program: CliCommand): void {
  program
    .define("scale-down", "<name> <count> [options]", "remove numbered nodes, and wait for that")
    .description(
      "Keeps the first COUNT of the nodes NAME-0, NAME-1 and so on, drains the others and waits " +
        "until they have left. Refuses if too few nodes would remain.",
    )
    .argument("<name>", "the nodes' common name, such as that of a StatefulSet")
    .argument("<count>", "how many to keep", (text) => parseCount(text, "the count"))
    .durationOption("--wait <duration>", "wait up to this long (default: 1h)", DAY_MS)
    .option("--allow-fewer-replicas", "allow fewer nodes than the replication factor")
    .option(
      "--domain <domain>",
      "succeed without a working cluster if no surplus NAME-N.DOMAIN exists in DNS",
    )
    .examples(HELP)
    .run(scaleDown);
}

async function scaleDown(
  context: CommandContext,
  name: string,
  count: number,
  flags: ScaleDownFlags,
): Ending {
  const { client, call, print, ports } = context;
  const endMs = ports.clock.monotonicMs() + (flags.wait ?? DEFAULT_WAIT_MS);
  const removed = new Set<string>();
  let reported = "";
  for (;;) {
    let { cluster, problem, rejection } = await currentCluster(context);
    if (cluster !== undefined) {
      const surplus = surplusNodes(cluster, name, count, flags);
      if (surplus.length === 0) break;
      const leaving = surplus.map(({ nodeId }) => nodeId);
      if (removed.size === 0) await warnOfFewReplicas(context, cluster, leaving);
      problem = `waiting for ${leaving.join(", ")} to leave`;
      for (const { nodeId, state } of surplus) {
        removed.add(nodeId);
        if (state !== "active") continue;
        // `surplusNodes` has checked what remains after all of them.
        await client.admin.leave(nodeId, { ...call, allowFewerReplicas: true }).catch(ignoreOutage);
      }
    } else if (removed.size === 0 && (await hasNoSurplusHost(context, name, count, flags))) {
      break;
    } else if (rejection !== undefined) {
      await print.failure(rejection);
      return rejection.exitCode;
    }
    if (ports.clock.monotonicMs() >= endMs) {
      await print.warn(`timed out: ${problem}; \`titan doctor\` shows why`);
      return EXIT.problemFound;
    }
    if (problem !== reported) await print.aside(problem, { pending: problem });
    reported = problem;
    await sleep(ports.clock, POLL_MS, call.signal);
  }
  const nodes = [...removed];
  const text = nodes.length === 0 ? "No node has to leave" : `Removed ${nodes.join(", ")}`;
  await print.done(text, { removed: nodes });
}

/** Ignores an error that an outage has caused, since the next status poll shows the call's outcome. */
function ignoreOutage(error: unknown): void {
  const { exitCode } = failureOf(error, []);
  if (exitCode !== EXIT.unknown && exitCode !== EXIT.unavailable) throw error;
}

/** The newest view among the endpoints that are in contact with a majority. */
async function currentCluster(context: CommandContext) {
  const answers = await askAll(context);
  const [cluster] = answers
    .flatMap((answer) => (answer.kind === "status" && answer.status.cluster) || [])
    .filter(({ metaLeader }) => metaLeader !== undefined)
    .sort((a, b) => b.epoch - a.epoch);
  const failures = answers.flatMap((answer) => (answer.kind === "status" ? [] : answer.failure));
  const rejection = failures.find(({ reason }) => reason === "UNAUTHENTICATED");
  const cause = failures[0] === undefined ? "" : ` (${failures[0].message})`;
  return { cluster, rejection, problem: `no endpoint is in a cluster with a majority${cause}` };
}

/** @throws UsageError if it is not safe to start their removal */
function surplusNodes(
  { nodes, replicationFactor, balancer }: ClusterStatus,
  name: string,
  count: number,
  { allowFewerReplicas }: ScaleDownFlags,
): ClusterStatus["nodes"] {
  const named = nodes.filter(({ nodeId }) => /^(.*)-\d+$/.exec(nodeId)?.[1] === name);
  if (named.length === 0) {
    throw new UsageError(`no node is named ${name}-NUMBER; \`titan members\` lists them`);
  }
  const surplus = named.filter(({ nodeId }) => Number(nodeId.slice(name.length + 1)) >= count);
  if (surplus.every(({ state }) => state !== "active")) return surplus;
  if (balancer.paused) throw new UsageError("the balancer is paused: run `titan balancer resume`");
  const kept = nodes.filter((node) => node.state === "active" && !surplus.includes(node));
  const down = kept.find(({ reachable }) => !reachable);
  if (down !== undefined) {
    throw new UsageError(`${down.nodeId} would remain, but is not reachable: repair it first`);
  }
  if (kept.length < replicationFactor && !allowFewerReplicas) {
    throw new UsageError(
      `${counted(kept.length, "node")} cannot hold ${replicationFactor} replicas of each shard; ` +
        "--allow-fewer-replicas accepts that",
    );
  }
  return surplus;
}

/**
 * Whether DNS confirms that no surplus host exists. Only "not found" counts, because other DNS
 * failures say nothing about the hosts.
 */
async function hasNoSurplusHost(
  { ports }: CommandContext,
  name: string,
  count: number,
  { domain }: ScaleDownFlags,
): Promise<boolean> {
  if (domain === undefined) return false;
  for (let ordinal = count; ordinal < count + NAMES_TO_RESOLVE; ordinal++) {
    const answer = await ports.lookupHost(`${name}-${ordinal}.${domain}`).catch(posixCode);
    if (answer !== "ENOTFOUND") return false;
  }
  return true;
}
