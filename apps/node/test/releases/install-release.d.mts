export function installRelease(
  release: string,
  folder: string,
): { server: string; sdk: string; store: string };

export function canInstallRelease(release: string): boolean;

export function prepareRelease(release: string): void;
