/**
 * The processes of this machine. One in another pid namespace, as in another container, cannot be
 * looked up. But it may listen on a socket in the directory that it holds, and the system closes
 * that socket when the process ends.
 */
import { hostname } from "node:os";
import { guardDirectory } from "../directory/directory-guard.js";
import { connects, listen } from "../directory/local-socket.js";
import type { DirectoryGuard, Liveness, ProcessIdentity, ProcessTable } from "../ports.js";
import {
  bootAndNamespace,
  exists,
  INITIAL_NAMESPACE,
  isRunning,
  namespaceOf,
  startTokenOf,
} from "../system/process-identity.js";

export class NodeProcessTable implements ProcessTable {
  self(): ProcessIdentity {
    return { pid: process.pid, host: hostname(), startToken: startTokenOf(process.pid) };
  }

  isAlive(holder: ProcessIdentity): Liveness {
    if (holder.host !== hostname()) return "unknown";
    if (holder.startToken === "") return exists(holder.pid) ? "alive" : "dead";
    const [boot] = holder.startToken.split("/");
    const self = bootAndNamespace();
    if (self !== undefined && boot !== self.boot) return "dead";
    // A pid from another namespace refers to a different process here, or to none.
    if (self !== undefined && namespaceOf(holder.startToken) !== self.namespace) return "unknown";
    return isRunning(holder) ? "alive" : "dead";
  }

  async announce(path: string): Promise<() => void> {
    const isAlone = bootAndNamespace()?.namespace === INITIAL_NAMESPACE;
    if (isAlone || process.platform !== "linux") return () => undefined;
    const server = await listen(path);
    // If the socket cannot be created, other processes see this one's state as "unknown".
    return typeof server === "string" ? () => undefined : server;
  }

  async answers(holder: ProcessIdentity, path: string): Promise<Liveness> {
    const [boot] = holder.startToken.split("/");
    // The socket of a holder on another machine never answers here, even while that holder runs.
    const isHere = boot !== "" && boot === bootAndNamespace()?.boot;
    return isHere ? connects(path) : "unknown";
  }

  guard(directory: string): Promise<DirectoryGuard | "taken" | undefined> {
    return guardDirectory(directory, this);
  }
}
