/** What the pages of users and roles share. */
import type { VNode } from "preact";
import type { ResponseOf } from "../../model/api.js";
import { ENABLE_ACCESS, toShell } from "../../model/cli.js";
import { call } from "../../state/http.js";
import { overview } from "../../state/live.js";
import { type Query, useQuery } from "../../state/query.js";
import { session } from "../../state/session.js";
import { Notice } from "../../ui/status.js";

export type Access = ResponseOf<"getAccess">;

export function useAccess(): Query<Access> {
  return useQuery(
    (signal) => call("getAccess", {}, signal),
    [],
    () => overview.value?.status.cluster?.epoch,
  );
}

export function AccessMode(): VNode | null {
  const { accessMode, endpoint = "" } = session.value ?? {};
  if (accessMode === "on") return null;
  return (
    <Notice tone="warning" title={`Access control is ${accessMode}.`}>
      Every client has full access until you run <code>{toShell(ENABLE_ACCESS, endpoint)}</code>
    </Notice>
  );
}
