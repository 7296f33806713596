/**
 * Combines what a migration has returned with the schema's output for it. The result keeps the fields
 * that the schema lacks, which may belong to another program, and gains the schema's defaults.
 */
import { isRecord } from "@titan/platform";

/**
 * @param prefersOutput whether the output is stored at a path at which the two have different values
 */
export function combine(
  returned: unknown,
  output: unknown,
  prefersOutput: (path: string) => boolean,
  path: string = "",
): unknown {
  if (isRecord(returned) && isRecord(output)) {
    const fields = Object.entries(output).map(([name, value]) => {
      if (!Object.hasOwn(returned, name)) return [name, value];
      const inner = path === "" ? name : `${path}.${name}`;
      return [name, combine(returned[name], value, prefersOutput, inner)];
    });
    return { ...returned, ...Object.fromEntries(fields) };
  }
  if (Array.isArray(returned) && Array.isArray(output)) {
    const sources = sourcesOf(output, returned);
    const isInPlace = returned.length === output.length && sources.every((from, at) => from === at);
    if (!isInPlace && !prefersOutput(path)) return returned;
    return output.map((item: unknown, at) => {
      const from = sources[at];
      return from === undefined ? item : combine(returned[from], item, prefersOutput, `${path}[]`);
    });
  }
  return prefersOutput(path.replace(/(\[\])+$/, "")) ? output : returned;
}

/**
 * For each item of the output, the position of the returned item that it comes from. A schema can sort
 * or filter an array, so an item with the same values counts before the one at the same position.
 */
function sourcesOf(output: unknown[], returned: unknown[]): (number | undefined)[] {
  const names = Object.keys(isRecord(output[0]) ? output[0] : {}).filter((name) =>
    returned.every((item) => isRecord(item) && name in item && typeof item[name] !== "object"),
  );
  const valuesOf = (item: unknown): string =>
    JSON.stringify(isRecord(item) ? names.map((name) => item[name]) : item);
  const positions = new Map<string, number[]>();
  for (const [at, item] of [...returned.entries()].toReversed()) {
    const same = positions.get(valuesOf(item)) ?? [];
    same.push(at);
    positions.set(valuesOf(item), same);
  }
  const sources = output.map((item) => positions.get(valuesOf(item))?.pop());
  const areConverted = sources.includes(undefined) && output.length === returned.length;
  return areConverted ? [...output.keys()] : sources;
}
