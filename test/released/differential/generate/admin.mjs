/** Programs that manage a cluster. On a real backend, each has a node of its own. */
import { code } from "../code.mjs";

const KEYSPACES = ['"one"', '"one"', '"two"', '"default"'];
const NODES = ['"n1"', '"n1"', '"n9"'];
const USERS = ['"ada"', '"ada"', '"bob"'];
const ROLES = ['"shop"', '"shop"', '"read-only"', '"admin"'];
const FORCE = { force: ["true", "false"] };
/** Names around the rules for their characters and length. */
const NAMES = [
  '"A b"',
  '"a.b-c_d"',
  '"é"',
  ...[63, 64, 65, 128, 129].map((n) => `"k".repeat(${n})`),
];

/** Calls `db.METHOD`, sometimes with the options that all calls have. */
function callerOf(random) {
  return (method, args, options, required) =>
    random.call(
      `db.${method}`,
      args,
      { ...options, ...(random.oneIn(4) && random.deadline) },
      required,
    );
}

function keyspaceCall(random) {
  const call = callerOf(random);
  // The real node is alone, and a put would wait for a second replica. Ten are refused.
  const more = random.isSimulated ? 2 : 10;
  const quorum = ["true", "false", random.options({ r: [1, more], w: [1, 10], sloppy: "true" })];
  const count = [1, more, '"majority"'];
  const changes = random.options(
    { r: count, w: count },
    random.oneIn(4) ? {} : { defaultTtlMs: ["2 * DAY_MS", "null", 0] },
  );
  const view = `db.view({ keyspace: ${random.pick(KEYSPACES)} })`;
  return random.pick([
    call("admin.createKeyspace", [KEYSPACES], { defaultTtlMs: "DAY_MS", quorum }),
    call("admin.createKeyspace", [NAMES]),
    call("admin.dropKeyspace", [KEYSPACES]),
    call("admin.listKeyspaces"),
    [call("alter.keyspace", [KEYSPACES, changes], FORCE), "db.admin.listKeyspaces()"],
    `${view}.put("a", "1").then(() => ${view}.getEntry("a"))`,
  ]);
}

/** The figures of use are left out, because a node counts them in the background. */
function quotaCall(random) {
  const call = callerOf(random);
  const limit = [1_000_000, 2_000_000, "null", -1];
  const limits = random.options({ maxBytes: limit, maxRate: limit }, { maxKeys: limit });
  const list = code`(await ${call("quotas.list")}).map((quota) => [typesOf(quota), fieldsOf(quota, "keyspace", "maxBytes", "maxKeys", "maxRate")])`;
  return [
    random.pick([call("quotas.set", [KEYSPACES, limits]), call("quotas.clear", [KEYSPACES])]),
    list,
  ];
}

function clusterCall(random) {
  const call = callerOf(random);
  const level = ['"error"', '"silent"', '"default"', '"loud"'];
  const status = random.call("db.status", ["undefined"], {
    contention: ['"collections"', '"keys"'],
  });
  const settings =
    'fieldsOf(all.cluster, "replicationFactor", "autoSplit"), all.cluster.balancer.paused, all.cluster.shards.length, all.cluster.nodes.map((node) => fieldsOf(node, "nodeId", "zone", "weight", "state"))';
  const change = random.pick([
    call("admin.leave", [NODES], FORCE),
    call("admin.stay", [NODES]),
    call("admin.pauseBalancer"),
    call("admin.resumeBalancer"),
    call("admin.transferLeader", [[0, 1, 2], NODES]),
    call("alter.replicationFactor", [[0, 1, 3, 9, 10]], FORCE),
    // More shards would appear at an unknown time.
    call("alter.growShards", [[1, 2, 1_025]]),
    call("alter.autoSplit", [["true", "false"]]),
    call("alter.stopSplits"),
    call("alter.forgetBackups", [["undefined", '"nightly"']]),
    call("logs.setLevel", [level], { nodeId: NODES, component: ['"raft"', '"audit"', '"none"'] }),
    call("logs.levels", [], { nodeId: NODES }),
    call("locate", [['"a"', '"{a}b"', '"é"', '"{}a"']]),
  ]);
  const report = code`${status}.then((all) => [typesOf(all), fieldsOf(all, "nodeId", "limits", "access"), ${settings}])`;
  return random.oneIn(3) ? [change, report] : change;
}

function grants(random) {
  const permission = ['"read"', '"write"', '"admin"'];
  const grant = () =>
    random.options({ keyspace: [...KEYSPACES, '"*"'], prefix: ['"a"', '""'] }, { permission });
  return code`[${grant()}, ${grant()}]`;
}

function accessCall(random) {
  const call = callerOf(random);
  const user = {
    roles: [...ROLES.map((role) => `[${role}]`), "[]"],
    certificateNames: '["a.example"]',
  };
  const change = random.pick([
    call("access.createUser", [[...USERS, random.pick(NAMES)]], user),
    call("access.grantUser", [USERS], user, { roles: user.roles }),
    call("access.revokeUser", [USERS], user, { roles: user.roles }),
    call("access.deleteUser", [USERS]),
    call("access.grantRole", [ROLES, grants(random)]),
    call("access.revokeRole", [ROLES, grants(random)]),
    call("access.deleteRole", [ROLES]),
    call("access.setMode", [['"off"', '"permissive"']], FORCE),
    call("access.whoAmI"),
    code`${call("access.createToken", [USERS], { ttlMs: "2 * DAY_MS" })}.then(async (made) => [made, await db.access.revokeToken(made.id)])`,
    call("access.revokeToken", ['"0".repeat(12)']),
  ]);
  return [change, call("access.list")];
}

/** Turns access control on, and tries what a user with a few grants may do. */
function* enforcedSteps(random) {
  yield 'db.access.createUser("boss", { roles: ["admin"] })';
  yield code`db.access.grantRole("clerk", ${grants(random)})`;
  yield 'db.access.createUser("eve", { roles: ["clerk"] })';
  yield { name: "boss", code: 'db.access.createToken("boss")' };
  yield { name: "clerk", code: 'connect({ token: (await db.access.createToken("eve")).token })' };
  yield 'db.access.setMode("on")';
  yield 'db.access.setMode("on", { adminToken: boss.token })';
  const calls = [
    ...['get("a")', 'get("b")', 'put("a", "1")', 'delete("b")', 'increment("an")', "count()"],
    ...['take({ prefix: "a" })', 'deleteRange({ prefix: "a" })', 'expire("a", DAY_MS)'],
    ...["access.whoAmI()", "access.list()", "admin.listKeyspaces()", "admin.pauseBalancer()"],
    ...['admin.createKeyspace("three")', "logs.levels()", 'quotas.clear("default")'],
  ];
  yield* random.repeat(
    8,
    14,
    () => `${random.pick(["clerk", "clerk", "clerk", "db"])}.${random.pick(calls)}`,
  );
  yield "(await connect({ token: boss.token })).access.revokeToken(boss.id)";
}

export function* adminSteps(random) {
  yield { name: "db", code: "connect()" };
  yield 'db.admin.createKeyspace("one")';
  yield 'db.locate("a")';
  if (!random.isSimulated) yield 'db.access.createUser("ada")';
  const next = () =>
    random.weighted([
      [4, () => keyspaceCall(random)],
      [1, () => quotaCall(random)],
      [4, () => clusterCall(random)],
      // The in-memory server has no access control.
      [random.isSimulated ? 1 : 5, () => accessCall(random)],
    ]);
  yield* random.repeat(20, random.isSimulated ? 20 : 60, next).flat();
  if (!random.isSimulated) yield* enforcedSteps(random);
}
