/** The key browser's treatment of keys that belong to a collection or queue. */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { linkToOwner } from "../../model/owner-links.js";
import { CallError, call } from "../../state/http.js";
import { useQuery } from "../../state/query.js";
import { Checkboxes } from "../../ui/fields.js";
import { Notice } from "../../ui/status.js";
import type { Place } from "./place.js";

const BYPASS = "Write these keys directly, although that can damage the collection or queue";

interface Bypass {
  readonly request: { bypassCollections: boolean };
  /** Shown once the node has refused a write. */
  readonly field: VNode | false;
  /** Passes on the result of a write. */
  observe<Result>(write: Promise<Result>): Promise<Result>;
}

export function useBypass(): Bypass {
  const isOffered = useSignal(false);
  const chosen = useSignal<string[]>([]);
  return {
    request: { bypassCollections: chosen.value.includes(BYPASS) },
    field: isOffered.value && <Checkboxes label="Bypass" options={[BYPASS]} value={chosen} />,
    observe: (write) =>
      write.catch((error: unknown) => {
        if (error instanceof CallError && error.code === "KEY_OWNED") isOffered.value = true;
        throw error;
      }),
  };
}

export function OwnerNotice({ place: { keyspace, key } }: { place: Place }): VNode | null {
  const query = useQuery((signal) => call("getOwner", { keyspace, key: btoa(key) }, signal), []);
  const owner = query.data.value?.owner;
  if (owner === undefined) return null;
  const { kind, name } = owner;
  return (
    <Notice tone="info" title={`This key belongs to a ${kind}.`}>
      Make changes on the page of <a href={linkToOwner(kind, { keyspace, name })}>{name}</a>.
    </Notice>
  );
}
