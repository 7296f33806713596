export function installRelease(
  release: string,
  folder: string,
): { server: string; sdk: string; store: string };
