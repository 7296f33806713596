/**
 * `clock.json` in a node's data directory: what the cluster's time was when the machine's clocks showed this and that. A
 * node that starts again works out from it how much time has passed.
 */
import type { FileSystem } from "@titan/bitcask";
import { readSmallFile, replaceFile } from "@titan/platform";
import { z } from "zod";
import { withChecksum, withoutChecksum } from "../checked-json.js";

const CLOCK_FILE = "clock.json";

const schema = z.object({
  clusterMs: z.number(),
  wallMs: z.number(),
  bootId: z.string(),
  awakeMs: z.number(),
  uptimeMs: z.number(),
});

/** Readings of one moment. */
export type ClockReading = Readonly<z.output<typeof schema>>;

/** @returns undefined when there is none, or none that can be read: then the other nodes know the time */
export async function readClockFile(
  fileSystem: FileSystem,
  directory: string,
): Promise<ClockReading | undefined> {
  const bytes = await readSmallFile(fileSystem, fileSystem.join(directory, CLOCK_FILE));
  if (bytes === undefined) return undefined;
  try {
    return schema.parse(JSON.parse(withoutChecksum(bytes).toString("utf8")));
  } catch {
    return undefined;
  }
}

/** Resolves once it is durable. @throws what the file system throws */
export function writeClockFile(
  fileSystem: FileSystem,
  directory: string,
  reading: ClockReading,
): Promise<void> {
  const content = Buffer.from(`${JSON.stringify(reading)}\n`);
  return replaceFile(fileSystem, directory, CLOCK_FILE, withChecksum(content));
}
