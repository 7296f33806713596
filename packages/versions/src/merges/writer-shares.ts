/**
 * Keeps a counter from growing with each process of a named writer.
 *
 * A process never continues the share of another, even under the same name: its copy may be stale,
 * or the other may still run, and a merge would then keep only one of the two changes. Each process
 * starts a share `WRITER/TAG` instead, and adds the writer's oldest shares up to one **total**,
 * `WRITER/TAG/DIGEST`, which replaces all of the writer's shares up to that tag.
 *
 * Tags sort by time, so a change of a stale copy is not replaced. A change can be lost only if it
 * stays unmerged while many later shares are started. The digest of the shares in a total shows when
 * that may have happened, and `merge` then refuses.
 */
import { type ChangeOptions, createTag, hashOf, TAG_LENGTH } from "./tag.js";

/** A sequence of changes in which each has seen the one before: its name, length and sum. */
export type Share = readonly [name: string, changes: number, sum: number];

/**
 * This many of a writer's latest shares are kept out of its total. Only the newer half of them may
 * be continued.
 */
const SEPARATE_SHARES = 32;
const NAME = new RegExp(`^(.+)/(\\w{${TAG_LENGTH}})(?:/([\\da-f]{1,16}))?$`, "s");

function parse([name]: Share): Partial<Record<"writer" | "tag" | "digest", string | undefined>> {
  const [, writer, tag, digest] = NAME.exec(name) ?? [];
  return { writer, tag, digest };
}

/** A total has the same digest as the shares that it replaces. */
function digestOf(shares: readonly Share[]): string {
  let sum = 0n;
  for (const share of shares) {
    const { digest } = parse(share);
    sum += digest === undefined ? hashOf(share.join()) : BigInt(`0x${digest}`);
  }
  return BigInt.asUintN(64, sum).toString(16);
}

const sharesBy = (writer: string | undefined, shares: readonly Share[]): Share[] =>
  shares.filter((share) => parse(share).writer === writer);

/** The shares that a process of this writer may continue, if it made their last change. */
export function openShares(writer: string | undefined, shares: readonly Share[]): Share[] {
  const own = sharesBy(writer, shares);
  return writer === undefined ? own : own.slice(-SEPARATE_SHARES / 2);
}

export function nextName(
  writer: string,
  shares: readonly Share[],
  options?: ChangeOptions,
): string {
  const last = sharesBy(writer, shares).at(-1);
  return `${writer}/${createTag(last && parse(last).tag, options)}`;
}

/** A new total of the writer's oldest shares, if it has too many. */
export function newTotal(writer: string, shares: readonly Share[]): Share[] {
  const oldest = sharesBy(writer, shares).slice(0, -SEPARATE_SHARES);
  const last = oldest.at(-1);
  if (last === undefined || oldest.length < 2) return [];
  const changes = oldest.reduce((total, share) => total + share[1], 0);
  const sum = Number(totalOf(oldest));
  if (!Number.isSafeInteger(sum)) return [];
  return [[`${writer}/${parse(last).tag}/${digestOf(oldest)}`, changes, sum]];
}

export function totalOf(shares: readonly Share[]): bigint {
  return shares.reduce((total, [, , sum]) => total + BigInt(sum), 0n);
}

/**
 * Drops the shares that a total replaces.
 * @param onDoubt called if those of a writer are not exactly the shares in its total
 */
export function withoutReplaced(
  sorted: readonly Share[],
  onDoubt?: (writer: string) => void,
): readonly Share[] {
  const earlierByWriter = new Map<string, Share[]>();
  const replaced = new Set<Share>();
  for (const share of sorted) {
    const { writer, digest } = parse(share);
    if (writer === undefined) continue;
    const earlier = earlierByWriter.get(writer) ?? [];
    earlierByWriter.set(writer, earlier);
    if (digest !== undefined && earlier.length > 0) {
      if (onDoubt && digestOf(earlier) !== digest) onDoubt(writer);
      for (const one of earlier.splice(0)) replaced.add(one);
    }
    earlier.push(share);
  }
  return replaced.size === 0 ? sorted : sorted.filter((share) => !replaced.has(share));
}
