/** What a node with `--auto-join` does after it has left its cluster. */

import { once } from "node:events";
import {
  closeAfter,
  type FileSystem,
  readSmallFile,
  replaceFile,
  syncNames,
} from "@titan/platform";
import { NodeDirectory } from "../cluster/join/node-identity.js";
import type { Logger } from "../model/logger.js";
import { NodeError } from "../model/node-error.js";
import type { Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import { keepProcessAlive, waitFor } from "../model/waiting.js";
import { probePages } from "../monitoring/probes.js";
import { removeTree } from "../shard/store/shard-directory.js";
import { lockDataDirectory, pathsIn } from "./reencrypt.js";

interface DepartedDeps {
  readonly ports: StorePorts;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * The delay before exiting. It gives a scale-down time to stop a node that was restarted while it
 * was draining.
 */
const REJOIN_DELAY_MS = 30_000;
/** The subdirectories for the replicas of earlier memberships. Each can be as large as the node. */
const KEPT_NAMES = ["departed", "departed.2", "departed.3"];

/**
 * Clears the data directory of a node that has left. The marker file that records the departure is
 * deleted last, so after a crash the next start repeats the cleanup.
 */
export async function discardDepartedData(
  directory: NodeDirectory,
  { ports, logger }: DepartedDeps,
): Promise<void> {
  if (!(await directory.hasLeft())) return;
  if (await directory.has("forked")) {
    throw new NodeError(
      "NODE_CLUSTER_REFUSED",
      `this node has left its cluster, but ${directory.path} may hold writes that the cluster has lost. To set ` +
        "them aside and join again, delete the file forked in that directory (@titan/node/docs/operate/runbooks.md#forked-history)",
    );
  }
  const lock = await lockDataDirectory({ directory, ports });
  await closeAfter({ close: () => lock.release() }, async () => {
    if (!(await directory.hasLeft())) return;
    await directory.mark("join-only", "This node must not create a cluster: it has left one.\n");
    const kept = await keepReplicas(directory, ports.fileSystem);
    if (kept === undefined) {
      logger.info({}, "this node had left the cluster: deleting its old data to join again");
    } else {
      logger.warn(
        { path: kept },
        "this node had left the cluster: moving its old data aside to join again. Delete that directory, " +
          "unless other nodes were rolled back (@titan/node/docs/operate/runbooks.md#forked-history)",
      );
    }
    for (const path of directory.memberPaths) {
      await removeTree(ports.fileSystem, path);
      await syncNames(ports.fileSystem, directory.path);
    }
  });
}

/**
 * Moves the remaining replicas to a subdirectory. A node deletes a replica once it has verified that
 * its history matches the cluster's, so any that remain may hold writes that the cluster has lost.
 * @returns the path of the subdirectory, if there was anything to keep
 */
async function keepReplicas(
  directory: NodeDirectory,
  fileSystem: FileSystem,
): Promise<string | undefined> {
  const next = new NodeDirectory(fileSystem, fileSystem.join(directory.path, "departed.new"));
  const isResumed = await next.hasLeft();
  if (!isResumed && (await pathsIn(fileSystem, directory.shardsPath)).length === 0)
    return undefined;
  const kept = await unusedPath(directory, fileSystem);
  await next.mark("forked", "all groups\n");
  await next.writeLeft();
  await syncNames(fileSystem, directory.path);
  for (const name of ["encryption.json", "disk-index"]) {
    const bytes = await readSmallFile(fileSystem, fileSystem.join(directory.path, name));
    if (bytes !== undefined) await replaceFile(fileSystem, next.path, name, bytes);
  }
  const move = async (from: string, to: string): Promise<void> => {
    if ((await fileSystem.stat(from)) === undefined) return;
    await removeTree(fileSystem, to);
    await fileSystem.rename(from, to);
    await syncNames(fileSystem, fileSystem.join(to, ".."));
    await syncNames(fileSystem, directory.path);
  };
  // The last path is the marker file that records the departure, which must stay until the end.
  for (const [at, path] of directory.memberPaths.slice(0, -1).entries()) {
    await move(path, next.memberPaths[at] as string);
  }
  await move(next.path, kept);
  return kept;
}

/** @throws NodeError `NODE_CLUSTER_REFUSED` if all of {@link KEPT_NAMES} exist */
async function unusedPath({ path }: NodeDirectory, fileSystem: FileSystem): Promise<string> {
  for (const name of KEPT_NAMES) {
    const candidate = fileSystem.join(path, name);
    if ((await fileSystem.stat(candidate)) === undefined) return candidate;
  }
  throw new NodeError(
    "NODE_CLUSTER_REFUSED",
    `this node has left its cluster, and ${path} already has the data of earlier removals in ${KEPT_NAMES.join(", ")}. ` +
      "To join again, delete one of these or move it away (@titan/node/docs/operate/runbooks.md#forked-history)",
  );
}

/**
 * Keeps a removed node idle, because a supervisor restarts a process that exits or fails /livez,
 * and the restart would rejoin the cluster and undo the removal. A node that was removed before
 * this start exits after a delay instead.
 */
export async function idleAfterLeaving(
  { httpAddr }: Settings,
  wasActive: boolean,
  { ports: { clock }, logger, signal }: DepartedDeps,
): Promise<void> {
  const { openHttpPort } = await import("../monitoring/http-port.js");
  const deps = { pages: probePages(() => ({})), clock, logger };
  const port = httpAddr === undefined ? undefined : await openHttpPort(httpAddr, deps);
  if (wasActive) {
    logger.info({}, "idle until stopped; a restart joins the cluster again");
    if (!signal.aborted) await keepProcessAlive(once(signal, "abort"));
  } else {
    logger.info({ delayMs: REJOIN_DELAY_MS }, "exiting soon; a restart joins the cluster again");
    await keepProcessAlive(waitFor(clock, REJOIN_DELAY_MS, signal));
  }
  await port?.close();
}
