/**
 * `encryption.json` lists the ids of the keys that a data directory needs, so that a node without
 * them stops before it touches anything. It lists several until a change of key is complete.
 */

import type { FileSystem } from "@titan/bitcask";
import { readSmallFile, replaceFile } from "@titan/platform";
import { z } from "zod";
import { decodeJson } from "../json.js";
import { NodeError } from "../node-error.js";
import type { DataKeys } from "./data-keys.js";

const FILE = "encryption.json";
/** Stands for data that is not encrypted. */
const NO_KEY = 0;
const schema = z.object({ keyIds: z.array(z.int().min(0)).min(1) });

/**
 * @returns the ids in use
 * @throws NodeError `NODE_CONFIG_INVALID` if `keys` lacks one of them; `NODE_DATA_DAMAGED`
 */
export async function checkKeysInUse(
  fileSystem: FileSystem,
  dataDir: string,
  keys: DataKeys | undefined,
): Promise<readonly number[]> {
  const path = fileSystem.join(dataDir, FILE);
  const bytes = await readSmallFile(fileSystem, path);
  const used = bytes === undefined ? [NO_KEY] : parse(bytes, path);
  const missing = used.find((id) => id !== NO_KEY && keys?.ids.includes(id) !== true);
  if (missing === undefined) return used;
  const advice =
    keys === undefined
      ? "start the node with --encryption-key-file"
      : `add it to --encryption-key-file, which has only key ${keys.ids.join(", ")}`;
  throw new NodeError(
    "NODE_CONFIG_INVALID",
    `data directory ${dataDir} is encrypted with key ${missing}: ${advice}; nothing was changed`,
  );
}

export function writeKeysInUse(
  fileSystem: FileSystem,
  dataDir: string,
  ids: readonly number[],
): Promise<void> {
  const text = `${JSON.stringify({ keyIds: [...new Set(ids)] })}\n`;
  return replaceFile(fileSystem, dataDir, FILE, Buffer.from(text));
}

function parse(bytes: Buffer, path: string): readonly number[] {
  try {
    return decodeJson(schema, bytes).keyIds;
  } catch (cause) {
    const message = `${path} is damaged: remove it, and start with the same --encryption-key-file`;
    throw new NodeError("NODE_DATA_DAMAGED", message, { cause });
  }
}
