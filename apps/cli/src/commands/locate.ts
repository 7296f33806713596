/** `locate` shows the shard and the nodes that store a key. */

import { table } from "../output/format.js";
import { jsonBytes } from "../output/json.js";
import type { Colors } from "../output/printer.js";
import { toKey } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";

export function registerLocate(program: CliCommand): void {
  program
    .define("locate", "<key>", "show which nodes store a key")
    .description(
      "Shows the shard of a key and the nodes that store it, which are the same in every keyspace. " +
        "The key does not have to exist, and no majority is needed.",
    )
    .argument("<key>", "the key")
    .run(locate);
}

async function locate(context: CommandContext, keyText: string): Ending {
  const { client, call, print } = context;
  const key = toKey(keyText, context);
  const location = await client.locate(key, call);
  const { shard, token, leader, replicas } = location;
  const rowsOf = ({ red }: Colors): string[][] =>
    replicas.map(({ nodeId, grpcAddr, zone, voter, reachable }) => [
      nodeId,
      grpcAddr,
      zone || "-",
      nodeId === leader ? "leader" : voter ? "follower" : "catching up",
      reachable ? "reachable" : red("not reachable"),
    ]);
  const head = `Key ${print.quoted(key)} belongs to shard ${shard} (token ${token})\n`;
  await print.answer(
    { key: jsonBytes(key), ...location },
    (colors) => head + table(["NODE", "ADDRESS", "ZONE", "ROLE", "STATE"], rowsOf(colors), colors),
  );
}
