/**
 * Packs the server and the SDK of a release, so that tests can run it in any checkout, even one
 * without history. Run it once per release:
 *
 *     node write-packages.mjs <built checkout of the release> <file to write>
 *
 * The file is JSON compressed by Brotli: the manifests and modules that `npm pack` includes.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync, constants } from "node:zlib";

const LIBRARIES = ["bitcask", "client", "proto", "raft", "ring", "versions"];
const NEEDED = /^(package\.json|(bin|dist)\/.*\.c?js)$/;

const [checkout, target] = process.argv.slice(2);
const files = {};
for (const folder of [...LIBRARIES.map((name) => `packages/${name}`), "apps/node"]) {
  const cwd = join(checkout, folder);
  const listing = execFileSync("npm", ["pack", "--dry-run", "--json", "--ignore-scripts"], { cwd });
  const [packed] = JSON.parse(listing);
  for (const { path } of packed.files) {
    if (NEEDED.test(path)) files[`${packed.name}/${path}`] = readFileSync(join(cwd, path), "utf8");
  }
}
// The largest window finds what the ES modules and the CommonJS modules have in common.
const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 };
writeFileSync(target, brotliCompressSync(JSON.stringify(files), { params }));
