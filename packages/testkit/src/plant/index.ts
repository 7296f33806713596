/** Returns `source` with a deliberate bug. @throws unless `before` occurs exactly once */
export function plant(
  name: string,
  change: Readonly<Record<"before" | "after", string>>,
  source: string,
): string {
  const parts = source.split(change.before);
  if (parts.length === 2) return parts.join(change.after);
  throw new Error(
    `planted bug ${name}: its text occurs ${parts.length - 1} times; update "before" and "after"`,
  );
}
