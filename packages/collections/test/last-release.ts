/** The collections of Titan's last release, whose programs share a collection with this build's. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import {
  canInstallRelease,
  checkoutOf,
  lastRelease,
} from "../../../apps/node/test/releases/install-release.mjs";
import type * as collections from "../src/index.js";

export type Titan = Pick<typeof collections, "openCollection" | "isCollectionError">;

/** @returns undefined, after printing why, if this checkout cannot build the release */
export async function importLastRelease(): Promise<Titan | undefined> {
  if (!canInstallRelease(lastRelease())) return undefined;
  const file = join(checkoutOf(lastRelease()), "packages/collections/dist/index.js");
  return (await import(pathToFileURL(file).href)) as Titan;
}
