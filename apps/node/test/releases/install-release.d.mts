import type * as Sdk from "@titan/client";
import type * as Backups from "@titan/client/backup";

/** @returns its commit */
export function lastRelease(): string;

/** @returns the folder of its build */
export function checkoutOf(release: string): string;

export function installRelease(
  release: string,
  folder: string,
): { server: string; sdk: string; store: string };

export function importSdk(release: string): Promise<typeof Sdk & typeof Backups>;

/** If not, the reason is printed; in CI, it is thrown. */
export function canInstallRelease(release: string): boolean;
