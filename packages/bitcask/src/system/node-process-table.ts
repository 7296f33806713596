/** The processes of this machine, behind the {@link ProcessTable} port. */
import { MachineProcesses } from "@titan/platform";
import type { DirectoryGuard, ProcessIdentity, ProcessTable } from "../ports.js";

export class NodeProcessTable implements ProcessTable {
  private readonly machine = new MachineProcesses();

  self(): ProcessIdentity {
    return this.machine.self();
  }

  isAlive(holder: ProcessIdentity): "alive" | "dead" | "unknown" {
    return this.machine.isAlive(holder);
  }

  announce(path: string): Promise<() => void> {
    return this.machine.announce(path);
  }

  answers(holder: ProcessIdentity, path: string): Promise<"alive" | "dead" | "unknown"> {
    return this.machine.answers(holder, path);
  }

  guard(directory: string): Promise<DirectoryGuard | "taken" | undefined> {
    return this.machine.guard(directory);
  }
}
