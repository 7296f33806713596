/** The forms that create a keyspace and change its settings. */
import { type Signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { KeyspaceInfo } from "../../model/api.js";
import { COUNT, DURATION, exactQuantity, parseQuantity } from "../../model/quantities.js";
import { type Action, ActionDialog, action } from "../../ui/action-dialog.js";
import { Checkboxes, required, Select, TextField } from "../../ui/fields.js";

const KINDS = {
  raft: "Raft: linearizable, with transactions and watches",
  quorum: "Quorum: leaderless, with siblings after conflicts",
};
const SLOPPY = "Other nodes stand in for unreachable replicas";
const SAVED_RULES = "An isolated node uses its saved access rules";
const FORCE = "Accept that reads can miss earlier writes for a while";

export function CreateKeyspace(): VNode {
  const [kind, setKind] = useState("raft");
  const name = useSignal("");
  const ttl = useSignal("");
  const r = useSignal("");
  const w = useSignal("");
  const options = useSignal<string[]>([]);
  const plan = (): Action => {
    const request = {
      name: required(name.value.trim(), "a name"),
      defaultTtlMs: parseQuantity(ttl.value, DURATION, "The default TTL"),
      ...(kind === "quorum" && {
        quorum: {
          r: parseQuantity(r.value, COUNT, "R"),
          w: parseQuantity(w.value, COUNT, "W"),
          sloppy: options.value.includes(SLOPPY),
          savedRules: options.value.includes(SAVED_RULES),
        },
      }),
    };
    return action("createKeyspace", request, `Created keyspace ${request.name}`);
  };
  return (
    <ActionDialog title="New keyspace" verb="Create" plan={plan}>
      <TextField
        label="Name"
        value={name}
        hint="Up to 64 of a-z, 0-9, - and _, beginning with a letter."
      />
      <TextField
        label="Default TTL"
        value={ttl}
        placeholder="No expiry"
        hint="For values written without one, such as 30m or 7d."
      />
      <Select label="Replication" names={KINDS} value={kind} onChange={setKind} />
      {kind === "quorum" && (
        <>
          <Replicas r={r} w={w} />
          <Checkboxes label="During failures" options={[SLOPPY, SAVED_RULES]} value={options} />
        </>
      )}
    </ActionDialog>
  );
}

/** Sends only the differences, so a concurrent change by another administrator is kept. */
export function EditKeyspace({ name, defaultTtlMs, quorum }: KeyspaceInfo): VNode {
  const ttl = useSignal(exactQuantity(defaultTtlMs, DURATION));
  const r = useSignal(exactQuantity(quorum?.r ?? 0, COUNT));
  const w = useSignal(exactQuantity(quorum?.w ?? 0, COUNT));
  const risks = useSignal<string[]>([]);
  const plan = (): Action => {
    const settings = [
      ["defaultTtlMs", parseQuantity(ttl.value, DURATION, "The default TTL"), defaultTtlMs],
      ["r", parseQuantity(r.value, COUNT, "R"), quorum?.r ?? 0],
      ["w", parseQuantity(w.value, COUNT, "W"), quorum?.w ?? 0],
    ] as const;
    const changed = settings.filter(([, value, before]) => value !== before);
    if (changed.length === 0) throw new RangeError("Change at least one setting.");
    const changes = Object.fromEntries(changed.map(([field, value]) => [field, value]));
    const request = { name, ...changes, force: risks.value.includes(FORCE) };
    return action("alterKeyspace", request, `Changed keyspace ${name}`);
  };
  return (
    <ActionDialog title={`Edit keyspace ${name}`} verb="Save" plan={plan}>
      <TextField
        label="Default TTL"
        value={ttl}
        placeholder="No expiry"
        hint="For values that are written from now on. Stored keys keep their expiry."
      />
      {quorum && (
        <>
          <Replicas r={r} w={w} />
          <Checkboxes label="Force" options={[FORCE]} value={risks} />
        </>
      )}
    </ActionDialog>
  );
}

function Replicas({ r, w }: { r: Signal<string>; w: Signal<string> }): VNode {
  return (
    <div class="pair">
      <TextField label="Replicas per read (R)" value={r} placeholder="Majority" />
      <TextField label="Replicas per write (W)" value={w} placeholder="Majority" />
    </div>
  );
}
