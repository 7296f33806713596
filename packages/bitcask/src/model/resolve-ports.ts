/** Completes the option `ports` with the real file system, clock, random source and process table. */
import { NodeFileSystem, NodeProcessTable, SystemClock, SystemRandom } from "@titan/platform";
import type { BitcaskPorts, OptionalPorts } from "./options.js";

/** For each port, a pattern of likely wrong names, and a method that identifies its objects. */
const PORT_SIGNS = [
  { port: "fileSystem", alias: /^(fs|fil|disk)/i, method: "syncDirectory" },
  { port: "clock", alias: /^(cl|time)/i, method: "monotonicMs" },
  { port: "random", alias: /^(ran|rng|dice)/i, method: "nextInt" },
  { port: "processes", alias: /^proc/i, method: "isAlive" },
] as const;

/** All stores share this clock, because job queues identify their process by its clock. */
const SYSTEM_CLOCK = new SystemClock();
// Job queues treat all clocks with this mark as belonging to the same process.
Object.defineProperty(SYSTEM_CLOCK, Symbol.for("titan.systemClock"), { value: true });

/**
 * Fills in the missing ports. Extra members are allowed, since a program may share one `ports`
 * object among its components. Only a misnamed port is refused, because the real port would
 * silently be used instead.
 */
export function resolvePorts(ports: OptionalPorts = {}): BitcaskPorts {
  for (const { port, alias, method } of PORT_SIGNS) {
    if (ports[port] !== undefined) continue;
    for (const [name, member] of Object.entries(ports)) {
      if (alias.test(name) && method in Object(member))
        throw new TypeError(`ports has no option "${name}": use ${port}`);
    }
  }
  return {
    fileSystem: ports.fileSystem ?? new NodeFileSystem(),
    clock: ports.clock ?? SYSTEM_CLOCK,
    random: ports.random ?? new SystemRandom(),
    processes: ports.processes ?? new NodeProcessTable(),
  };
}
