/** Installs the other stores on demand, outside the workspace, which has no native add-ons. */
import { spawnSync } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { PEERS_DIRECTORY } from "../checkout.js";
import { isPeer, type Peer } from "./engines/engine.js";

/** Without `--foreground-scripts`, npm hides why an optional dependency failed to build. */
const INSTALL = ["install", "--no-package-lock", "--no-audit", "--no-fund", "--foreground-scripts"];
const INSTALL_TIMEOUT_MS = 20 * 60_000;
const LOAD_TIMEOUT_MS = 30_000;
const BUILT_IN = "node:sqlite";

/** Returns a module's exports. @throws if it cannot be loaded */
export const loadPeer: (name: string) => unknown = createRequire(
  join(PEERS_DIRECTORY, "package.json"),
);

/** Installs missing peers, and returns the versions of those that can be loaded. */
export function preparePeers<Name extends string>(
  stores: readonly Name[],
): ReadonlyMap<Peer<Name>, string> {
  const names = stores.filter(isPeer);
  if (!names.every((name) => name === BUILT_IN || canLoad(name))) {
    console.error(`installing the other stores in ${PEERS_DIRECTORY}`);
    spawnSync("npm", INSTALL, {
      cwd: PEERS_DIRECTORY,
      stdio: ["ignore", 2, 2],
      timeout: INSTALL_TIMEOUT_MS,
    });
  }
  const versions = new Map<Peer<Name>, string>();
  for (const name of names) {
    if (canLoad(name)) versions.set(name, versionOf(name));
    else console.error(`skipping ${name}: it could not be installed or loaded`);
  }
  return versions;
}

function versionOf(name: string): string {
  if (name === BUILT_IN) return process.versions["sqlite"] ?? "";
  return (loadPeer(`./node_modules/${name}/package.json`) as { version: string }).version;
}

/** Uses a child process, because an incompatible native add-on can crash. */
function canLoad(name: string): boolean {
  const options = { cwd: PEERS_DIRECTORY, timeout: LOAD_TIMEOUT_MS };
  return spawnSync(process.execPath, ["-e", `require("${name}")`], options).status === 0;
}
