/** Serves the console's static files from memory, so that no request can select a path on disk. */

import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createRequire } from "node:module";
import { dirname, extname, join } from "node:path";

const TEXT = "text/plain; charset=utf-8";
const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
  ".woff2": "font/woff2",
};

export type StaticFiles = ReadonlyMap<string, { readonly body: Buffer; readonly etag: string }>;

export async function loadFiles(): Promise<StaticFiles> {
  const manifest = createRequire(import.meta.url).resolve("@titan/node/package.json");
  const folder = join(dirname(manifest), "dist", "console");
  const files = (await readdir(folder)).map(async (name) => {
    const body = await readFile(join(folder, name));
    const etag = `"${createHash("sha256").update(body).digest("base64url")}"`;
    return [name, { body, etag }] as const;
  });
  return new Map(await Promise.all(files));
}

/** @param segment the last segment of the URL's path */
export function sendFile(
  files: StaticFiles,
  segment: string,
  { method, headers }: IncomingMessage,
  response: ServerResponse,
): void {
  const name = segment || "index.html";
  const file = files.get(name);
  if (method !== "GET" && method !== "HEAD") {
    sendText(response.setHeader("allow", "GET, HEAD"), 405, "Use GET.");
  } else if (file !== undefined) {
    const { body, etag } = file;
    const { "if-match": match = "*", "if-none-match": noneMatch = "" } = headers;
    if (match !== "*" && !match.split(",").some((tag) => tag.trim() === etag)) {
      return sendText(response, 412, "The file has another ETag.");
    }
    response.writeHead(noneMatch === "*" || noneMatch.includes(etag) ? 304 : 200, {
      "content-type": TYPES[extname(name)] ?? TEXT,
      "content-length": body.length,
      "cache-control": "no-cache",
      etag,
    });
    response.end(body);
  } else if (/^(metrics|livez|readyz)$/.test(name)) {
    sendText(response, 404, `This is the console. /${name} is served at --http-addr.`);
  } else if (/^[\w-]+$/.test(name)) {
    // Relative URLs under a proxy's subpath need the final slash.
    response.writeHead(302, { location: `./${name}/` }).end();
  } else sendText(response, 404, "Not found.");
}

export function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "content-type": TEXT }).end(`${text}\n`);
}
