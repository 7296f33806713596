/**
 * Opens a store in the mode `alone` or `shared`, stores its process ID there, and runs until its
 * standard input ends.
 */
import { Bitcask } from "@titan/bitcask";

const [mode, directory] = process.argv.slice(2);
const options = { values: "json" };
const db =
  mode === "shared"
    ? await (await import("@titan/bitcask/shared")).openShared(directory, options)
    : await Bitcask.open(directory, options);
await db.put("holder", process.pid);
console.log("holding");
process.stdin.on("end", () => process.exit(0)).resume();
