/** Tokens as a node meets them: in calls, and in the files that its settings name. */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { reasonOf } from "@titan/platform";
import { NodeError } from "../node-error.js";

/** Tokens are random, so a fast hash without salt is enough. */
export function hashToken(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

/** @throws NodeError `NODE_CONFIG_INVALID`, which never quotes the file's content */
export async function readTokenFile(
  flag: string,
  path: string | undefined,
): Promise<string | undefined> {
  if (path === undefined) return undefined;
  const bytes = await readFile(path).catch((cause: unknown) => {
    throw new NodeError("NODE_CONFIG_INVALID", `${flag}: cannot read it: ${reasonOf(cause)}`, {
      cause,
    });
  });
  // Windows PowerShell redirects output as UTF-16. `trim` removes a byte order mark too.
  const token = bytes.toString(bytes[0] === 0xff ? "utf16le" : "utf8").trim();
  if (/^[!-~]{32,512}$/.test(token)) return token;
  throw new NodeError(
    "NODE_CONFIG_INVALID",
    `${flag}: ${path} must hold one token of 32 to 512 ASCII characters without blanks; ` +
      "`openssl rand -hex 32` makes a good one",
  );
}
