/** The types of settings. Each takes text (flags, environment) or a JSON value (file). */
import { DURATION_UNITS, parseQuantity, SIZE_UNITS } from "@titan/platform";
import { z } from "zod";
import { COMPONENTS, LOG_LEVELS } from "../logger.js";
import { quote } from "./quote.js";

export const MiB = 1024 ** 2;
const NODE_ID = /^[a-z0-9][a-z0-9._-]{0,62}$/;
const HOST_PORT = /^(\[[0-9a-fA-F:.]+\]|[^\s:[\]]+):([0-9]{1,5})$/;

export interface SettingHelp {
  /**
   * The name shown for the value in the help, or empty for a boolean flag. A flag whose placeholder
   * ends in `...` may be repeated. The defaults of `SIZE` and `TIME` are shown with a unit.
   */
  readonly placeholder: string;
  readonly text: string;
}

const HELP = new WeakMap<z.ZodType, SettingHelp>();

/** Declares a setting by attaching its {@link SettingHelp} to its schema. */
export function setting<Schema extends z.ZodType>(
  schema: Schema,
  placeholder: string,
  text: string,
): Schema {
  HELP.set(schema, { placeholder, text });
  return schema;
}

export function helpOfSchema(schema: z.ZodType): SettingHelp {
  const help = HELP.get(schema);
  if (help === undefined) throw new Error("a setting was not declared by setting()");
  return help;
}

/** A size or time in the largest unit that divides it. */
export function withLargestUnit(value: number, kind: "SIZE" | "TIME"): string {
  const units = Object.entries(kind === "SIZE" ? SIZE_UNITS : DURATION_UNITS);
  const fitting = units.filter(([, factor]) => factor === 1 || (value > 0 && value % factor === 0));
  const [unit, factor] = fitting.at(-1) ?? ["", 1];
  return `${value / factor}${unit}`;
}

/**
 * Parses a number with a unit. Three or more decimals are rejected, because "1.000" means a
 * thousand in many locales.
 */
function withUnit(units: typeof SIZE_UNITS, text: string): number {
  return /\.\d{3}/.test(text) ? Number.NaN : parseQuantity(text, units);
}

/** @param syntax is added to the message unless the value has a valid unit */
function integer(
  parse: (text: string) => number,
  [min, max]: readonly [number, number],
  expected: string,
  syntax = "",
) {
  return z.union([z.number(), z.string()], expected).transform((given, context): number => {
    const value = typeof given === "number" ? given : parse(given);
    if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
    const isOutOfRange = typeof given === "string" && Number.isInteger(value) && /\D$/.test(given);
    context.addIssue({ code: "custom", message: isOutOfRange ? expected : expected + syntax });
    return z.NEVER;
  });
}

export function wholeNumber(min: number, max: number) {
  const expected = `expected a whole number from ${min} to ${max}`;
  return integer((text) => withUnit({ "": 1 }, text), [min, max], expected);
}

export function wholeNumberOrAuto(min: number, max: number) {
  const expected = `expected a whole number from ${min} to ${max}, or auto`;
  return z
    .union([z.number(), z.string()], expected)
    .transform((given, context): number | "auto" => {
      const value = given === "auto" ? given : wholeNumber(min, max).safeParse(given).data;
      if (value === undefined) context.addIssue({ code: "custom", message: expected });
      return value ?? z.NEVER;
    });
}

/** Bytes in `[min, max]`, as a number or with a unit: `"64KiB"`, or `"64Ki"` as in Kubernetes. */
export function byteSize(min: number, max: number) {
  return integer(
    (text) => withUnit(SIZE_UNITS, text.replace(/i$/, "iB")),
    [min, max],
    `expected ${min < 1024 ? min : withLargestUnit(min, "SIZE")} to ${withLargestUnit(max, "SIZE")}`,
    ', as a whole number of bytes or with one of the units KiB, MiB, GiB, TiB (such as "64MiB")',
  );
}

/** Milliseconds in `[min, max]`; text needs units: `"250ms"`, `"1h30m"`. */
export function duration(min: number, max: number) {
  const parse = (text: string): number =>
    text === "0"
      ? 0
      : text
          .split(/(?<=[a-z])(?=\d)/)
          .reduce((sum, part) => sum + withUnit(DURATION_UNITS, part), 0);
  return integer(
    parse,
    [min, max],
    `expected ${withLargestUnit(min, "TIME")} to ${withLargestUnit(max, "TIME")}`,
    ', with one of the units ms, s, m, h, d (such as "10s")',
  );
}

export function choice<const Words extends readonly [string, ...string[]]>(...words: Words) {
  return z.enum(words, `expected one of ${words.join(", ")}`);
}

/** `HOST:PORT`; an IPv6 host in brackets; port 0 lets the system choose. */
export function hostPort() {
  const problem = 'expected HOST:PORT, for example "127.0.0.1:7420" or "[::1]:7420"';
  return z.string(problem).refine((text) => {
    const match = HOST_PORT.exec(text);
    return match !== null && Number(match[2]) <= 65_535;
  }, problem);
}

export function number(min: number, max: number) {
  const problem = `expected a number from ${min} to ${max}`;
  const toNumber = (text: string): number =>
    /^(\d+(\.\d+)?|\.\d+)(e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
  return z
    .union([z.number(), z.string().transform(toNumber)], problem)
    .refine((value) => value >= min && value <= max, problem);
}

export function yesOrNo() {
  const problem = "expected true or false";
  return z.union(
    [z.boolean(), z.enum(["true", "false", "1", "0"]).transform((word) => /^(true|1)$/.test(word))],
    problem,
  );
}

/** Addresses to connect to, separated by commas, or a list of them. */
export function addressList() {
  const address = hostPort().refine((text) => !text.endsWith(":0"), "cannot connect to port 0");
  return textList("expected HOST:PORT,...").pipe(
    z.array(address).max(64, "expected at most 64 addresses"),
  );
}

export function textList(problem: string) {
  return z.union([z.array(z.string()), z.string().transform(splitList)], problem);
}

export function splitList(text: string): string[] {
  return text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** A zone is a set of nodes that fail together. */
export function zoneName() {
  const problem = "expected at most 63 characters from a-z, A-Z, 0-9, '.', '_', '-', '/'";
  return z.string(problem).regex(/^[A-Za-z0-9._/-]{0,63}$/, problem);
}

export function path() {
  return z
    .string("expected a path")
    .min(1, "expected a path")
    .refine((text) => !text.includes("\0"), "a path cannot contain NUL");
}

export function nodeId() {
  const problem =
    "expected 1 to 63 characters from a-z, 0-9, '.', '_', '-', beginning with a letter or digit";
  return z.string(problem).regex(NODE_ID, problem);
}

const EXAMPLE = 'for example "node1@10.0.0.1:7420@10.0.0.1:7421"';
/** Both separators are accepted, but shells interpret `|` as a pipe. */
const SEPARATORS = /[@|]/;
const MAX_PEERS = 100;

export const peerSchema = z.strictObject({
  id: z.string(),
  grpcAddr: z.string(),
  raftAddr: z.string(),
});
export type StaticPeer = Readonly<z.output<typeof peerSchema>>;

/**
 * Takes `id@grpc@raft` separated by commas, or a list of such texts or of objects.
 */
export function peerList() {
  const problem = `expected ID@GRPC@RAFT,..., ${EXAMPLE}`;
  return z
    .union([z.string().transform(splitList), z.array(z.union([z.string(), peerSchema]))], problem)
    .transform((entries, context): readonly StaticPeer[] => {
      const peers: StaticPeer[] = [];
      for (const entry of entries) {
        const peer = typeof entry === "string" ? parsePeer(entry) : entry;
        const message = peer === undefined ? problem : problemOf(peer);
        if (message !== undefined) context.addIssue({ code: "custom", message });
        else if (peer !== undefined) peers.push(peer);
      }
      const message = problemOfList(peers);
      if (message !== undefined) context.addIssue({ code: "custom", message });
      return peers;
    });
}

function parsePeer(text: string): StaticPeer | undefined {
  const [id, grpcAddr, raftAddr, ...rest] = text.split(SEPARATORS);
  if (id === undefined || grpcAddr === undefined || raftAddr === undefined) return undefined;
  return rest.length === 0 ? { id, grpcAddr, raftAddr } : undefined;
}

function problemOf({ id, grpcAddr, raftAddr }: StaticPeer): string | undefined {
  if (!NODE_ID.test(id))
    return `${quote(id)} is not a valid node ID: expected 1 to 63 characters from a-z, 0-9, '.', '_', '-'`;
  for (const address of [grpcAddr, raftAddr]) {
    const port = Number(HOST_PORT.exec(address)?.[2]);
    if (!(port >= 1 && port <= 65_535))
      return `address ${quote(address)} of ${id} is not HOST:PORT, ${EXAMPLE}`;
  }
  return undefined;
}

function problemOfList(peers: readonly StaticPeer[]): string | undefined {
  if (peers.length > MAX_PEERS) return `more than ${MAX_PEERS} peers`;
  const twice = (values: readonly string[]) => values.find((one, at) => values.indexOf(one) !== at);
  const id = twice(peers.map((peer) => peer.id));
  if (id !== undefined) return `node ID ${id} is given twice`;
  const address = twice(peers.flatMap(({ grpcAddr, raftAddr }) => [grpcAddr, raftAddr]));
  return address === undefined ? undefined : `address ${address} is given twice`;
}

/** Accepts text such as `raft=debug,slow=silent`, or the equivalent object. */
export function componentLevels() {
  const problem =
    `expected NAME=LEVEL,... with the names ${COMPONENTS.join(", ")} ` +
    `and the levels ${LOG_LEVELS.join(", ")}`;
  const levels = z.partialRecord(z.enum(COMPONENTS), z.enum(LOG_LEVELS));
  const parse = (text: string): unknown =>
    Object.fromEntries(
      splitList(text).map((pair) => {
        const [name = "", ...level] = pair.split("=");
        return [name, level.join("=")];
      }),
    );
  return z
    .union([z.string().transform(parse), z.record(z.string(), z.string())], problem)
    .refine((value) => levels.safeParse(value).success, problem)
    .pipe(levels);
}
