/** Keeps a node that is not protected from listening beyond loopback. */

import type { NodeDirectory } from "../cluster/join/node-identity.js";
import { NodeError } from "../model/node-error.js";
import { withReachableAddress } from "../model/settings/addresses.js";
import { exposureProblem } from "../model/settings/exposure.js";
import type { PlacedSettings, Settings } from "../model/settings/settings.js";
import type { StorePorts } from "../model/store-ports.js";
import { unlockedDirectory } from "./open-data.js";

/** @throws NodeError `NODE_CONFIG_INVALID` */
export async function assertProtected(
  settings: PlacedSettings,
  directory: NodeDirectory,
): Promise<void> {
  // The saved map matters only where the settings alone do not protect the node.
  if (exposureProblem(settings, undefined) === undefined) return;
  const problem = exposureProblem(settings, await directory.readMap());
  if (problem !== undefined) throw new NodeError("NODE_CONFIG_INVALID", problem);
}

/**
 * Runs {@link assertProtected} before the node opens a port or changes its data directory, with the
 * address that it would choose now. The start repeats the check once it has chosen.
 * @throws NodeError `NODE_CONFIG_INVALID`
 */
export async function assertProtectedInAdvance(given: Settings, ports: StorePorts): Promise<void> {
  if (given.insecure) return;
  const problem = await foreseenProblem(given, ports).catch(
    // The start itself waits for a missing route, and explains an unreadable directory.
    () => undefined,
  );
  if (problem !== undefined) throw new NodeError("NODE_CONFIG_INVALID", problem);
}

async function foreseenProblem(given: Settings, ports: StorePorts): Promise<string | undefined> {
  const { directory } = await unlockedDirectory(given, ports);
  const identity = await directory.read();
  const others = identity === undefined ? [] : await directory.addressesOfOthers(identity);
  return exposureProblem(await withReachableAddress(given, others), await directory.readMap());
}
