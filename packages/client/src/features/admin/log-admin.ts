/** The log levels of running nodes. */
import { checkOptions } from "@titan/platform";
import type { GetLogLevelsResponse } from "@titan/proto";
import type { Caller } from "../../call/caller.js";
import { READ, REPEATABLE_WRITE } from "../../call/retry-policies.js";
import { CALL_OPTIONS } from "../../model/options.js";
import type { CallOptions } from "../../model/requests.js";

/** `"default"` is the level that a node was started with. */
export type NodeLogLevel = "debug" | "info" | "warn" | "error" | "silent" | "default";

export interface LogLevelsOptions extends CallOptions {
  /** @default all nodes */
  readonly nodeId?: string | undefined;
}

export interface SetLogLevelOptions extends LogLevelsOptions {
  /** The part of the node whose level is set, such as `"raft"`. @default all components */
  readonly component?: string | undefined;
}

export interface NodeLogLevels {
  readonly nodeId: string;
  /** The level of each component. Empty if the node did not answer. */
  readonly levels: Readonly<Record<string, string>>;
  /** Why the node did not answer; undefined if it did. */
  readonly failure: string | undefined;
}

/** A node that does not answer is listed with its `failure`, and does not fail the call. */
export interface LogAdmin {
  levels(options?: LogLevelsOptions): Promise<readonly NodeLogLevels[]>;
  /** The change lasts until the node restarts. @returns the levels after it */
  setLevel(level: NodeLogLevel, options?: SetLogLevelOptions): Promise<readonly NodeLogLevels[]>;
}

export function createLogAdmin(caller: Caller): LogAdmin {
  return {
    levels: async (options) => {
      checkOptions(options, { ...CALL_OPTIONS, nodeId: true }, "levels");
      const request = { nodeId: options?.nodeId ?? "" };
      return nodesOf((await caller.call("getLogLevels", request, options, READ)).answer);
    },
    setLevel: async (level, options) => {
      checkOptions(options, { ...CALL_OPTIONS, nodeId: true, component: true }, "setLevel");
      const request = { level, nodeId: options?.nodeId ?? "", component: options?.component ?? "" };
      return nodesOf((await caller.call("setLogLevel", request, options, REPEATABLE_WRITE)).answer);
    },
  };
}

function nodesOf({ nodes }: GetLogLevelsResponse): readonly NodeLogLevels[] {
  return nodes.map(({ nodeId, levels, failure }) => ({
    nodeId,
    levels: Object.fromEntries(levels.map(({ component, level }) => [component, level])),
    failure: failure === "" ? undefined : failure,
  }));
}
