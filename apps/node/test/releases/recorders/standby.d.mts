import type { TitanClient } from "@titan/client";
import type { Release } from "./release.mjs";

export function writeStandbyOf(release: Release, from: TitanClient, folder: string): Promise<void>;
