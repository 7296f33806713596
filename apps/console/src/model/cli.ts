/** The `titan` commands that do the same as a request, quoted for a POSIX shell. */
import type { Grant, RequestOf } from "./api.js";
import { toHex, toText } from "./bytes.js";
import { COUNT, DURATION, exactQuantity, type Quantity, SIZE } from "./quantities.js";

/** Empty, false and undefined options are omitted. A list repeats the option. */
type Options = Readonly<Record<string, string | boolean | readonly string[] | undefined>>;

export interface Command {
  readonly name: string;
  readonly args: readonly string[];
  readonly options: Options;
}

/** A longer value, in base64, is read from a file. */
export const MAX_INLINE_LENGTH = 8192;

/** Always names the endpoint, because `TITAN_ENDPOINTS` may point to another cluster. */
export function toShell(commands: readonly Command[], endpoint: string): string {
  const lines = commands.map(({ name, args, options }) => {
    const flags = toFlags({ ...options, endpoint });
    const words = args.some((arg) => arg.startsWith("-"))
      ? [...flags, "--", ...args.map(quote)]
      : [...args.map(quote), ...flags];
    return ["titan", name, ...words].join(" ");
  });
  return lines.join(" &&\n");
}

function toFlags(options: Options): string[] {
  return Object.entries(options).flatMap(([name, given]) => {
    if (!given) return [];
    if (given === true) return `--${name}`;
    return [given]
      .flat()
      .map((value) => `--${name}${value.startsWith("-") ? "=" : " "}${quote(value)}`);
  });
}

function quote(word: string): string {
  return /^[\w@+:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * Turns bytes into a command-line argument. It uses hex if a clipboard or terminal could alter the
 * text, or the CLI would treat it specially.
 */
function encode(base64: string): [argument: string, encoding?: "hex"] {
  const text = toText(atob(base64));
  const isPlain = text !== undefined && text !== "-" && !/(?![ \n])[\p{C}\p{Z}\uFFFD]/u.test(text);
  return isPlain ? [text] : [toHex(atob(base64)), "hex"];
}

function command(name: string, args: readonly string[], options: Options = {}): Command[] {
  return [{ name, args, options }];
}

function scope(keyspace: string, keyEncoding: "hex" | undefined): Options {
  return { keyspace: keyspace !== "default" && keyspace, "key-encoding": keyEncoding };
}

function onKey(
  name: string,
  request: RequestOf<"get">,
  options: Options,
  args: readonly string[] = [],
): Command[] {
  const [key, encoding] = encode(request.key);
  return command(name, [key, ...args], { ...options, ...scope(request.keyspace, encoding) });
}

function onPrefix(target: RequestOf<"previewDelete">): Options {
  const [prefix, encoding] = encode(target.prefix);
  return { prefix, ...scope(target.keyspace, encoding) };
}

const duration = (ms = 0): string => exactQuantity(ms, DURATION);
const limit = (amount: number | undefined, quantity: Quantity): string | undefined =>
  amount === undefined ? undefined : exactQuantity(amount, quantity) || "none";

function condition({ revision, context }: RequestOf<"delete">): Options {
  if (context === undefined)
    return revision ? { "if-revision": `${revision}` } : { "if-absent": true };
  return { context: [context.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "")] };
}

function bypass({ bypassCollections }: Pick<RequestOf<"put">, "bypassCollections">): Options {
  return { "bypass-collections": bypassCollections };
}

function put(request: RequestOf<"put">): Command[] {
  const name = request.context === undefined ? "cas" : "put";
  const options = { ...condition(request), ...bypass(request), ttl: duration(request.ttlMs) };
  if (request.value.length > MAX_INLINE_LENGTH)
    return onKey(name, request, { ...options, file: "VALUE_FILE" });
  const [value, encoding] = encode(request.value);
  return onKey(name, request, { ...options, "value-encoding": encoding }, [value]);
}

function changeUser(request: RequestOf<"changeUser">): Command[] {
  const change = (action: string, role: string[] = [], names: string[] = []): Command[] =>
    action === "create" || role.length + names.length > 0
      ? command(`user ${action}`, [request.name], { role, "cert-name": names })
      : [];
  return [
    ...change(request.create ? "create" : "grant", request.addRoles, request.addCertificateNames),
    ...change("revoke", request.removeRoles, request.removeCertificateNames),
  ];
}

function changeRole({ name, grant, revoke }: RequestOf<"changeRole">): Command[] {
  const change = (action: string, grants: Grant[] = []): Command[] =>
    grants.flatMap((one) => command(`role ${action}`, [name, one.permission], onPrefix(one)));
  return [...change("grant", grant), ...change("revoke", revoke)];
}

export type ActionName =
  | ("put" | "delete" | "deletePrefix" | "createKeyspace" | "dropKeyspace" | "setQuota")
  | "alterKeyspace"
  | ("setBalancer" | "transferLeader" | "changeUser" | "deleteUser" | "changeRole" | "deleteRole")
  | ("createToken" | "revokeToken");

export const COMMANDS: { readonly [Name in ActionName]: (request: RequestOf<Name>) => Command[] } =
  {
    put,
    delete: (request) =>
      request.context === undefined
        ? onKey("cas", request, { remove: true, ...condition(request), ...bypass(request) })
        : onKey("delete", request, condition(request)),
    deletePrefix: ({ keyspace, prefix, ...rest }) =>
      onKey("delete", { keyspace, key: prefix }, { prefix: true, ...bypass(rest) }),
    createKeyspace: ({ name, defaultTtlMs, quorum }) =>
      command("keyspace create", [name], {
        "default-ttl": duration(defaultTtlMs),
        quorum: quorum !== undefined,
        r: exactQuantity(quorum?.r ?? 0, COUNT),
        w: exactQuantity(quorum?.w ?? 0, COUNT),
        sloppy: quorum?.sloppy,
        "saved-rules": quorum?.savedRules,
      }),
    alterKeyspace: ({ name, defaultTtlMs, r, w, force }) =>
      command("keyspace alter", [name], {
        "default-ttl": limit(defaultTtlMs, DURATION),
        r: r === 0 ? "majority" : r?.toString(),
        w: w === 0 ? "majority" : w?.toString(),
        force,
      }),
    dropKeyspace: ({ name }) => command("keyspace drop", [name]),
    setQuota: ({ keyspace, maxBytes, maxKeys, maxRate }) =>
      command("quota set", [keyspace], {
        "max-bytes": limit(maxBytes, SIZE),
        "max-keys": limit(maxKeys, COUNT),
        "max-rate": limit(maxRate, COUNT),
      }),
    setBalancer: ({ paused }) => command("balancer", [paused ? "pause" : "resume"]),
    transferLeader: ({ shard, nodeId }) => command("transfer", [`${shard}`, nodeId]),
    changeUser,
    deleteUser: ({ name }) => command("user delete", [name]),
    changeRole,
    deleteRole: ({ name }) => command("role delete", [name]),
    createToken: ({ user, ttlMs }) => command("token create", [user], { ttl: duration(ttlMs) }),
    revokeToken: ({ id }) => command("token revoke", [id]),
  };

export const ENABLE_ACCESS: Command[] = command("access enable", [], { output: "admin.token" });

export function getCommand(request: RequestOf<"get">, siblings: boolean): Command[] {
  return onKey("get", request, { siblings });
}

export function persistCommand(request: RequestOf<"put">): Command[] {
  return onKey("persist", request, bypass(request));
}
