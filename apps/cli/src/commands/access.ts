/** Commands about who may do what: `access`, `user`, `role`, `token` and `whoami`. */

import { createHash } from "node:crypto";
import type { Permission, RoleInfo } from "@titan/client";
import { Argument } from "commander";
import { decodeArgument } from "../encoding.js";
import { UsageError } from "../errors.js";
import { readValue } from "../input/read.js";
import { formatTime, table } from "../output/format.js";
import { jsonBytes } from "../output/json.js";
import { printable } from "../output/printable.js";
import type { Colors, Printer } from "../output/printer.js";
import type { CliCommand, CommandContext } from "../parse/command.js";

/** The options of all these commands together. */
interface Flags {
  readonly output?: string;
  readonly force?: boolean;
  readonly ttl?: number;
  readonly role?: string[];
  readonly certName?: string[];
  readonly prefix?: string;
}

/** What the first argument of a command selects, such as `create` in `titan user create`. */
interface Action {
  /** The arguments that the action needs, and the options that it accepts. */
  readonly args?: readonly string[];
  readonly flags?: readonly (keyof Flags)[];
  run(context: CommandContext, args: readonly string[], flags: Flags): Promise<unknown>;
}

type Actions = Readonly<Record<string, Action>>;

const ADMIN = "admin";
const OUTPUT_HELP = "write the new token to this file instead of printing it";

const ACCESS: Actions = {
  enable: { flags: ["output", "force"], run: (context, _args, flags) => enable(context, flags) },
  permissive: setMode("permissive", "All calls are allowed; nodes log those that would be denied."),
  disable: setMode("off", "All clients have full access. Users and roles are kept."),
};

const USER: Actions = {
  list: { run: listUsers },
  create: changeUser("createUser"),
  grant: changeUser("grantUser"),
  revoke: changeUser("revokeUser"),
  delete: remove("deleteUser", "user"),
};

const ROLE: Actions = {
  list: { run: listRoles },
  grant: changeRole("grantRole"),
  revoke: changeRole("revokeRole"),
  delete: remove("deleteRole", "role"),
};

const TOKEN: Actions = {
  list: { run: listTokens },
  create: {
    args: ["<user>"],
    flags: ["ttl", "output"],
    run: (context, [user = ""], flags) => createToken(context, user, flags),
  },
  revoke: remove("revokeToken", "token"),
};

export function registerAccess(program: CliCommand): void {
  defineWithActions(program, "access", "switch access control on or off", ACCESS)
    .description(
      "enable switches access control on. Unless you call as an administrator, it first creates " +
        "the user admin and a token for it. permissive allows all calls, and logs those that " +
        "would be denied. titan whoami shows the mode.",
    )
    .option("-o, --output <path>", `enable: ${OUTPUT_HELP}`)
    .option(
      "--force",
      "enable: proceed even if a node is down; it is unprotected until it reconnects",
    );
  defineWithActions(program, "user", "list, create, change and delete users", USER)
    .description("Manages users. grant and revoke add and remove roles and certificate names.")
    .argument("[name]", "the user")
    .option("--role <name>", "a role, such as admin, read-write or read-only; repeatable", collect)
    .option("--cert-name <name>", "a name in the user's client certificate; repeatable", collect);
  defineWithActions(program, "role", "define what a role may read, write and administer", ROLE)
    .description(
      "Manages roles; grant creates one if needed. A grant is for the keyspace of --keyspace, " +
        "where '*' means all. Example: titan role grant orders read,write --prefix orders/",
    )
    .argument("[name]", "the role")
    .argument("[permissions]", "read, write or admin, separated by commas")
    .option("--prefix <prefix>", "only keys with this prefix (default: all keys)");
  defineWithActions(program, "token", "list, create and revoke tokens", TOKEN)
    .description("Manages tokens. A user can have several, so that they can be rotated.")
    .argument("[name]", "create: the user; revoke: the token's id")
    .durationOption("--ttl <duration>", "create: how long it is valid (default: until revoked)")
    .option("-o, --output <path>", `create: ${OUTPUT_HELP}`);
  program
    .define("whoami", "", "show the current user and permissions")
    .description("Shows your user, its roles, and whether access control is on.")
    .run(whoami);
}

/** The command refuses arguments and options that the chosen action would ignore. */
function defineWithActions(program: CliCommand, name: string, summary: string, actions: Actions) {
  const takesName = Object.values(actions).some(({ args }) => args !== undefined);
  const command = program
    .define(name, `<action>${takesName ? " [name]" : ""} [options]`, summary)
    .addArgument(new Argument("<action>", "the action").choices(Object.keys(actions)));
  return command.plan(() => {
    const [chosen = "", ...args] = command.args;
    const action = actions[chosen];
    const wanted = action?.args ?? [];
    if (action === undefined || args.length !== wanted.length) {
      throw new UsageError(`${name} ${chosen} takes ${wanted.join(" ") || "no arguments"}`);
    }
    const flags = command.opts<Flags>();
    const [other] = command.givenOptions(...(action.flags ?? []));
    if (other !== undefined) {
      throw new UsageError(`--${other.name()} cannot be used with ${name} ${chosen}`);
    }
    return async (context) => void (await action.run(context, args, flags));
  });
}

/** Outputs the token before it enables access control, so that no failure can lock the user out. */
async function enable(context: CommandContext, flags: Flags): Promise<void> {
  const { client, call, print } = context;
  const { access } = client;
  const { isAdmin } = await access.whoAmI(call);
  const names = (await access.list(call)).users.map(({ name }) => name);
  let adminToken: string | undefined;
  if (!isAdmin || flags.output !== undefined) {
    const method = names.includes(ADMIN) ? "grantUser" : "createUser";
    await access[method](ADMIN, { ...call, roles: [ADMIN] });
    adminToken = await createToken(context, ADMIN, flags);
  }
  await access.setMode("on", { ...call, adminToken, force: flags.force });
  const review =
    names.length === 0 ? "" : " Check what was created while it was off: titan user list.";
  const advice = `Give commands a token with TITAN_TOKEN_FILE or TITAN_TOKEN.${review}`;
  await printMode("on", advice, print);
}

function setMode(mode: "permissive" | "off", advice: string): Action {
  return {
    async run({ client, call, print }) {
      await client.access.setMode(mode, call);
      await printMode(mode, advice, print);
    },
  };
}

/** The text goes to standard error, since `access enable` may print a token on standard output. */
function printMode(mode: string, advice: string, print: Printer): Promise<void> {
  if (print.isJson) return print.json({ mode });
  return print.note(`Access control is ${mode}. ${advice}`);
}

/** Prints the secret, unless it goes to a file, and returns it. */
async function createToken(
  context: CommandContext,
  user: string,
  { ttl, output }: Flags,
): Promise<string> {
  const { client, call, ports, print } = context;
  const path = output === "-" ? undefined : output;
  await using file =
    path === undefined ? undefined : await ports.createFile(path, { isSecret: true });
  if (path !== undefined && file?.replacesFile) await checkReplaceable(context, path, user);
  const made = await client.access.createToken(user, { ...call, ttlMs: ttl });
  await file?.write(`${made.token}\n`);
  await file?.commit();
  if (print.isJson) {
    await print.json({ user, ...made, token: file ? undefined : made.token, file: path });
    return made.token;
  }
  const what = `token ${made.id} for user ${user} (expires: ${timeText(made.expiresAtMs)})`;
  const note = file ? `Wrote ${what} to ${path}.` : `Created ${what}. It cannot be shown again.`;
  if (file === undefined) await print.streams.write(`${made.token}\n`);
  await print.note(note);
  return made.token;
}

/**
 * Refuses to overwrite a file that holds an administrator's token with the token of a user who is
 * none. The cluster cannot detect this way of locking yourself out.
 */
async function checkReplaceable(
  { client, call, ports }: CommandContext,
  path: string,
  user: string,
): Promise<void> {
  const old = await readValue(ports, path, call.signal).catch(() => undefined);
  const hash = createHash("sha256").update(new TextDecoder().decode(old).trim()).digest("hex");
  const { mode, users, roles } = await client.access.list(call);
  const adminRoles = roles.filter(({ grants }) =>
    grants.some(
      (one) => one.permission === ADMIN && one.keyspace === "*" && one.prefix.length === 0,
    ),
  );
  const admins = users.filter((one) => adminRoles.some(({ name }) => one.roles.includes(name)));
  const owner = admins.find(({ tokens }) => tokens.some(({ id }) => hash.startsWith(id)));
  if (mode !== "on" || owner === undefined || admins.some(({ name }) => name === user)) return;
  throw new UsageError(
    `${path} holds a token of the administrator ${owner.name}, and replacing it could lock you out: choose another file, or delete it first`,
  );
}

function changeUser(method: "createUser" | "grantUser" | "revokeUser"): Action {
  const isNew = method === "createUser";
  return {
    args: ["<name>"],
    flags: ["role", "certName"],
    async run({ client, call, print }, [name = ""], { role, certName }) {
      if (!isNew && (role ?? certName) === undefined) {
        throw new UsageError("give --role or --cert-name");
      }
      const roles = role?.flatMap((names) => names.split(","));
      await client.access[method](name, { ...call, roles, certificateNames: certName });
      await confirm(print, isNew ? "Created" : "Changed", "user", name);
    },
  };
}

function changeRole(method: "grantRole" | "revokeRole"): Action {
  return {
    args: ["<name>", "<permissions>"],
    flags: ["prefix"],
    async run({ client, call, encodings, print }, [name = "", permissions = ""], flags) {
      // An unset shell variable must not open the whole keyspace.
      if (flags.prefix === "") throw new UsageError("--prefix is empty; omit it for all keys");
      const prefix = decodeArgument(flags.prefix ?? "", encodings.key, "prefix");
      const grants = permissions
        .split(",")
        .map((one) => ({ permission: toPermission(one), prefix }));
      await client.access[method](name, grants, call);
      await confirm(print, "Changed", "role", name);
    },
  };
}

function remove(method: "deleteUser" | "deleteRole" | "revokeToken", what: string): Action {
  const isToken = method === "revokeToken";
  return {
    args: [isToken ? "<id>" : "<name>"],
    async run({ client, call, print }, [name = ""]) {
      await client.access[method](name, call);
      await confirm(print, isToken ? "Revoked" : "Deleted", what, name);
    },
  };
}

function confirm(print: Printer, verb: string, what: string, name: string): Promise<void> {
  return print.done(`${verb} ${what} '${name}'`, { [what]: name, [verb.toLowerCase()]: true });
}

async function listUsers({ client, call, print }: CommandContext): Promise<void> {
  const { users } = await client.access.list(call);
  const head = ["USER", "ROLES", "TOKENS", "CERTIFICATE NAMES"];
  const rows = users.map(({ name, roles, tokens, certificateNames }) => [
    name,
    roles.join(", ") || "-",
    String(tokens.length),
    certificateNames.join(", ") || "-",
  ]);
  await print.answer({ users }, (colors) => table(head, rows, colors));
}

async function listTokens({ client, call, print }: CommandContext): Promise<void> {
  const { users } = await client.access.list(call);
  const tokens = users.flatMap((user) => user.tokens.map((one) => ({ user: user.name, ...one })));
  await print.answer({ tokens }, (colors) => {
    const rows = tokens.map(({ id, user, createdAtMs, expiresAtMs }) => [
      id,
      user,
      timeText(createdAtMs),
      timeText(expiresAtMs),
    ]);
    return table(["ID", "USER", "CREATED", "EXPIRES"], rows, colors);
  });
}

async function listRoles(context: CommandContext): Promise<void> {
  const { roles } = await context.client.access.list(context.call);
  await context.print.answer({ roles: roles.map(roleJson) }, (colors) =>
    rolesText(roles, context, colors),
  );
}

async function whoami(context: CommandContext): Promise<void> {
  const caller = await context.client.access.whoAmI(context.call);
  const { user = "(none)", mode, roles } = caller;
  await context.print.answer({ ...caller, roles: roles.map(roleJson) }, (colors) => {
    const grants = roles.length === 0 ? "" : `\n${rolesText(roles, context, colors)}`;
    return `User: ${user}\nAccess control: ${mode}\n${grants}`;
  });
}

function rolesText(
  roles: readonly RoleInfo[],
  { encodings }: CommandContext,
  colors: Colors,
): string {
  const rows = roles.flatMap(({ name, grants }) => {
    if (grants.length === 0) return [[name, "-", "-", "-"]];
    return grants.map(({ permission, keyspace, prefix }) => {
      const keys = prefix.length === 0 ? "(all keys)" : printable(prefix, encodings.key);
      return [name, permission, keyspace, keys];
    });
  });
  return table(["ROLE", "PERMISSION", "KEYSPACE", "PREFIX"], rows, colors);
}

function roleJson({ name, grants }: RoleInfo): object {
  return { name, grants: grants.map((grant) => ({ ...grant, prefix: jsonBytes(grant.prefix) })) };
}

function timeText(ms: number | undefined): string {
  return ms === undefined ? "never" : formatTime(ms);
}

function toPermission(text: string): Permission {
  if (text === "read" || text === "write" || text === "admin") return text;
  throw new UsageError(`a permission is read, write or admin, not '${text}'`);
}

function collect(value: string, earlier: string[] = []): string[] {
  return [...earlier, value];
}
