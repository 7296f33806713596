/** Commands about who may do what: `access`, `user`, `role`, `token` and `whoami`. */
import type { Permission } from "@titan/client";
import { Argument, type Command } from "commander";
import type { CommandContext, Grammar } from "../parse/command.js";
import { decodeArgument } from "../parse/encoding.js";
import { parseDuration } from "../parse/quantities.js";
import type { Report } from "../report.js";
import { UsageError } from "../usage-error.js";

/** Each command has some of them. */
interface Flags {
  readonly output?: string;
  readonly force?: boolean;
  readonly ttl?: number;
  readonly role?: string[];
  readonly certName?: string[];
  readonly prefix?: string;
}

interface Action {
  /** The arguments that it needs. */
  readonly args?: readonly string[];
  readonly flags?: readonly (keyof Flags)[];
  run(context: CommandContext, args: readonly string[], flags: Flags): AsyncIterable<Report>;
}

type Actions = Readonly<Record<string, Action>>;

const ADMIN = "admin";
const OUTPUT_HELP = "write the new token to this file rather than print it";

const ACCESS: Actions = {
  enable: { flags: ["output", "force"], run: (context, _args, flags) => enable(context, flags) },
  permissive: setMode("permissive", "All calls pass; nodes log those that would be denied."),
  disable: setMode("off", "Everybody may do everything. Users and roles are kept."),
};

const USER: Actions = {
  list: list("users"),
  create: changeUser("createUser"),
  grant: changeUser("grantUser"),
  revoke: changeUser("revokeUser"),
  delete: remove("deleteUser", "user"),
};

const ROLE: Actions = {
  list: list("roles"),
  grant: changeRole("grantRole"),
  revoke: changeRole("revokeRole"),
  delete: remove("deleteRole", "role"),
};

const TOKEN: Actions = {
  list: list("tokens"),
  create: {
    args: ["<user>"],
    flags: ["ttl", "output"],
    run: (context, [user = ""], flags) => createToken(context, user, flags),
  },
  revoke: remove("revokeToken", "token"),
};

export function registerAccess(parent: Command, grammar: Grammar): void {
  withActions(parent.command("access"), ACCESS, grammar)
    .summary("switch access control on or off")
    .description(
      "enable switches access control on. Unless you call as an administrator, it first makes " +
        "the user admin and a token for it. permissive allows all calls, and logs those that " +
        "would be denied. titan whoami shows the mode.",
    )
    .option("-o, --output <path>", `enable: ${OUTPUT_HELP}`)
    .option("--force", "enable: go on although a node is down, which stays open until it is back");
  withActions(parent.command("user"), USER, grammar)
    .summary("list, create, change and delete users")
    .description("Manages users. grant and revoke add and remove roles and certificate names.")
    .argument("[name]", "the user")
    .option("--role <name>", "a role, such as admin, read-write or read-only; repeatable", collect)
    .option("--cert-name <name>", "a name in the user's client certificate; repeatable", collect);
  withActions(parent.command("role"), ROLE, grammar)
    .summary("say what a role may read, write and administer")
    .description(
      "Manages roles; grant creates one if needed. A grant is for the keyspace of --keyspace, " +
        "where '*' means all. Example: titan role grant orders read,write --prefix orders/",
    )
    .argument("[name]", "the role")
    .argument("[permissions]", "read, write or admin, with commas between them")
    .option("--prefix <prefix>", "only keys that begin with this (default: all keys)");
  withActions(parent.command("token"), TOKEN, grammar)
    .summary("list, create and revoke tokens")
    .description("Manages tokens. A user can have several, so that they can be replaced in turn.")
    .argument("[name]", "create: the user; revoke: the token's id")
    .option("--ttl <duration>", "create: how long it is valid (default: until revoked)", (text) =>
      parseDuration(text, "--ttl"),
    )
    .option("-o, --output <path>", `create: ${OUTPUT_HELP}`);
  parent
    .command("whoami")
    .usage("")
    .summary("show which user you are, and what you may do")
    .description("Shows your user, its roles, and whether access control is on.")
    .action(() => {
      grammar.submit(async function* whoami({ client, call }): AsyncGenerator<Report> {
        yield { kind: "access", about: "caller", caller: await client.access.whoAmI(call) };
      });
    });
}

/** Arguments and options that the chosen action would ignore are refused. */
function withActions(command: Command, actions: Actions, grammar: Grammar): Command {
  const takesName = Object.values(actions).some(({ args }) => args !== undefined);
  return command
    .usage(`<action>${takesName ? " [name]" : ""} [options]`)
    .addArgument(new Argument("<action>", "what to do").choices(Object.keys(actions)))
    .action(() => {
      const [name = "", ...args] = command.args;
      const action = actions[name];
      const wanted = action?.args ?? [];
      const called = `${command.name()} ${name}`;
      if (action === undefined || args.length !== wanted.length) {
        throw new UsageError(`${called} takes ${wanted.join(" ") || "no arguments"}`);
      }
      const flags = command.opts<Flags>();
      for (const option of command.options) {
        const flag = option.attributeName() as keyof Flags;
        if (flags[flag] === undefined || action.flags?.includes(flag) === true) continue;
        throw new UsageError(`--${option.name()} does not go with ${called}`);
      }
      grammar.submit((context) => action.run(context, args, flags));
    });
}

/** The token is handed over before the cluster closes, so no failure can lock its owner out. */
async function* enable(context: CommandContext, flags: Flags): AsyncGenerator<Report> {
  const { client, call } = context;
  const { access } = client;
  const { isAdmin } = await access.whoAmI(call);
  const names = (await access.list(call)).users.map(({ name }) => name);
  let adminToken: string | undefined;
  if (!isAdmin || flags.output !== undefined) {
    await access[names.includes(ADMIN) ? "grantUser" : "createUser"](ADMIN, {
      ...call,
      roles: [ADMIN],
    });
    adminToken = yield* createToken(context, ADMIN, flags);
  }
  await access.setMode("on", { ...call, adminToken, force: flags.force });
  const review =
    names.length === 0 ? "" : " Check what was made while it was off: titan user list.";
  const advice = `Give commands a token with TITAN_TOKEN_FILE or TITAN_TOKEN.${review}`;
  yield { kind: "access", about: "mode", mode: "on", advice };
}

async function* createToken(
  { client, call, ports }: CommandContext,
  user: string,
  { ttl, output }: Flags,
): AsyncGenerator<Report, string> {
  const path = output === "-" ? undefined : output;
  const file = path === undefined ? undefined : await ports.createFile(path, { isSecret: true });
  try {
    const made = await client.access.createToken(user, { ...call, ttlMs: ttl });
    await file?.write(`${made.token}\n`);
    await file?.commit();
    yield { kind: "access", about: "new-token", user, made, file: path };
    return made.token;
  } finally {
    await file?.discard();
  }
}

function setMode(mode: "permissive" | "off", advice: string): Action {
  return {
    async *run({ client, call }) {
      await client.access.setMode(mode, call);
      yield { kind: "access", about: "mode", mode, advice };
    },
  };
}

function list(about: "users" | "roles" | "tokens"): Action {
  return {
    async *run({ client, call }) {
      const { users, roles } = await client.access.list(call);
      yield about === "roles" ? { kind: "access", about, roles } : { kind: "access", about, users };
    },
  };
}

function changeUser(method: "createUser" | "grantUser" | "revokeUser"): Action {
  const isNew = method === "createUser";
  return {
    args: ["<name>"],
    flags: ["role", "certName"],
    async *run({ client, call }, [name = ""], { role, certName }) {
      if (!isNew && (role ?? certName) === undefined)
        throw new UsageError("give --role or --cert-name");
      const roles = role?.flatMap((names) => names.split(","));
      await client.access[method](name, { ...call, roles, certificateNames: certName });
      yield ordered(isNew ? "Created" : "Changed", "user", name);
    },
  };
}

function changeRole(method: "grantRole" | "revokeRole"): Action {
  return {
    args: ["<name>", "<permissions>"],
    flags: ["prefix"],
    async *run({ client, call, encodings }, [name = "", permissions = ""], flags) {
      // An unset shell variable must not open the whole keyspace.
      if (flags.prefix === "") throw new UsageError("--prefix is empty; leave it out for all keys");
      const prefix = decodeArgument(flags.prefix ?? "", encodings.key, "prefix");
      const grants = permissions
        .split(",")
        .map((one) => ({ permission: toPermission(one), prefix }));
      await client.access[method](name, grants, call);
      yield ordered("Changed", "role", name);
    },
  };
}

function remove(method: "deleteUser" | "deleteRole" | "revokeToken", what: string): Action {
  const isToken = method === "revokeToken";
  return {
    args: [isToken ? "<id>" : "<name>"],
    async *run({ client, call }, [name = ""]) {
      await client.access[method](name, call);
      yield ordered(isToken ? "Revoked" : "Deleted", what, name);
    },
  };
}

function ordered(verb: string, what: string, name: string): Report {
  const fields = { [what]: name, [verb.toLowerCase()]: true };
  return { kind: "ordered", text: `${verb} ${what} '${name}'`, fields };
}

function toPermission(text: string): Permission {
  if (text === "read" || text === "write" || text === "admin") return text;
  throw new UsageError(`a permission is read, write or admin, not '${text}'`);
}

function collect(value: string, earlier: string[] = []): string[] {
  return [...earlier, value];
}
