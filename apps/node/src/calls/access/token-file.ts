/** Reads `--root-token-file` and `--join-token-file`. */

import { existingPart, reasonOf } from "@titan/platform";
import { decodeText } from "@titan/platform/text";
import { NodeError } from "../../model/node-error.js";
import { HAS_NUL_BYTES, readSettingsFile } from "../../model/settings/text-file.js";

/** @throws NodeError `NODE_CONFIG_INVALID`, which never quotes the token */
export async function readTokenFile(
  flag: string,
  path: string | undefined,
): Promise<string | undefined> {
  if (path === undefined) return undefined;
  let token: string;
  try {
    token = decodeText(readSettingsFile(path)).trim();
  } catch (error) {
    const message =
      `${flag}: cannot read ${existingPart(path)}: ${reasonOf(error)}; ` +
      "specify the path of a file, not the token itself";
    throw new NodeError("NODE_CONFIG_INVALID", message);
  }
  if (/^[!-~]{32,512}$/.test(token)) return token;
  throw new NodeError(
    "NODE_CONFIG_INVALID",
    `${flag}: ${path} must hold one token of 32 to 512 ASCII characters, but ${problemOf(token)}; ` +
      "generate one with: openssl rand -hex 32",
  );
}

function problemOf(text: string): string {
  if (text === "") return "it is empty";
  if (text.includes("\0")) return HAS_NUL_BYTES;
  if (/[^\t\n\r -~]/.test(text)) return "it contains binary data or non-ASCII characters";
  const lines = text.split(/[\r\n]+/).length;
  if (lines > 1) return `it has ${lines} lines`;
  return /\s/.test(text) ? "it contains spaces" : `it has ${text.length} characters`;
}
