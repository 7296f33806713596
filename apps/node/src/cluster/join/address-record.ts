/**
 * Reads and writes the file `listen-address`, which remembers the IP address at which the node last
 * listened. Its two forms are described in docs/formats/node-identity.md.
 */

import { reasonOf } from "@titan/platform";
import { z } from "zod";
import { decodeJson } from "../../model/json.js";
import type { Logger } from "../../model/logger.js";
import type { NodeDirectory } from "./node-identity.js";

export interface RecordDeps {
  readonly directory: Pick<NodeDirectory, "mark" | "textOf">;
  readonly logger: Logger;
}

const recordSchema = z.object({
  /** The IP address at which the node last listened. */
  ip: z.string(),
  /**
   * Set for a node in `--peers`. `host` is the host in its entry that resolved to `ip`, and
   * `advertised` is the host that it advertised.
   */
  host: z.string().optional(),
  advertised: z.string().optional(),
  /**
   * For a node not in `--peers`: the name of the network interface, if `ip` was its only address.
   */
  interface: z.string().optional(),
  /**
   * For a node not in `--peers`: the hosts in the settings, with the addresses that they resolved
   * to.
   */
  lookups: z.array(z.object({ host: z.string(), ips: z.array(z.string()).readonly() })).optional(),
});
export type AddressRecord = z.output<typeof recordSchema>;

/** @returns undefined if the file is missing or damaged */
export async function readRecord({ directory }: RecordDeps): Promise<AddressRecord | undefined> {
  const text = await directory.textOf("listen-address");
  try {
    return decodeJson(recordSchema, Buffer.from(text));
  } catch {
    return undefined;
  }
}

/**
 * Saves the record. A failure is only logged, because a node with a full disk still has to start.
 */
export async function writeRecord(
  record: AddressRecord,
  { directory, logger }: RecordDeps,
): Promise<void> {
  try {
    await directory.mark("listen-address", `${JSON.stringify(record)}\n`);
  } catch (error) {
    logger.warn({ problem: reasonOf(error) }, "the node's listen address could not be recorded");
  }
}
