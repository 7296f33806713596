import { useSignal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import type { KeyspaceInfo, ResponseOf } from "../../model/api.js";
import {
  COUNT,
  counted,
  DURATION,
  exactQuantity,
  formatCount,
  formatDuration,
  formatSize,
  parseQuantity,
  SIZE,
} from "../../model/quantities.js";
import { elapsedSince } from "../../state/browser.js";
import { call } from "../../state/http.js";
import { overview } from "../../state/live.js";
import { useQuery } from "../../state/query.js";
import { isAdmin, keyspaces } from "../../state/session.js";
import { type Action, ActionDialog, action } from "../../ui/action-dialog.js";
import { CreateButton, DialogButton } from "../../ui/dialog.js";
import { TextField } from "../../ui/fields.js";
import { actionsColumn, type Column, PageHeader, TableCard } from "../../ui/layout.js";
import { Badge, Failure, Loaded, Meter } from "../../ui/status.js";
import { CreateKeyspace, EditKeyspace } from "./keyspace-settings.js";
import { mayDrop, type Size, useSizes } from "./keyspace-sizes.js";

type Quota = ResponseOf<"listQuotas">["quotas"][number];

export function KeyspacesPage(): VNode {
  const query = useQuery(
    async (signal) => (isAdmin.value ? (await call("listQuotas", {}, signal)).quotas : undefined),
    [isAdmin.value],
    () => overview.value,
  );
  const { sizes, measuring } = useSizes();
  return (
    <>
      <PageHeader
        title="Keyspaces"
        note="Separate sets of keys, each with its own replication, expiry and quota."
      >
        {isAdmin.value && <CreateButton label="New keyspace" opens={<CreateKeyspace />} />}
      </PageHeader>
      {query.error.value && (
        <Failure error={query.error.value}>The quotas could not be updated.</Failure>
      )}
      {measuring.error.value && (
        <Failure error={measuring.error.value}>Some keyspaces could not be counted.</Failure>
      )}
      <TableCard
        label="Keyspaces"
        columns={columnsOf(query.data.value, sizes)}
        rows={keyspaces.value}
      />
      {sizes.size > 0 && (
        <small>
          Without a quota, only the first 10,000 keys or 8 MiB are counted.{" "}
          {measuring.readAtMs.value > 0 &&
            `The count is ${formatDuration(elapsedSince(measuring.readAtMs.value))} old.`}
        </small>
      )}
    </>
  );
}

function columnsOf(
  quotas: readonly Quota[] | undefined,
  sizes: ReadonlyMap<string, Size>,
): Column<KeyspaceInfo>[] {
  const quotaOf = (name: string) => quotas?.find(({ keyspace }) => keyspace === name);
  const stored = (title: string, measure: "Bytes" | "Keys"): Column<KeyspaceInfo> => ({
    title,
    cell: ({ name }) => usageOf(quotaOf(name), measure) ?? measured(sizes.get(name), measure),
  });
  const usage = [stored("Size", "Bytes"), stored("Keys", "Keys")];
  if (isAdmin.value)
    usage.push({ title: "Calls/s", cell: ({ name }) => usageOf(quotaOf(name), "Rate") });
  return [
    {
      title: "Name",
      cell: ({ name }) => (
        <a href={`#/keys?keyspace=${name}`}>
          <strong>{name}</strong>
        </a>
      ),
    },
    { title: "Replication", cell: replicationOf },
    {
      title: "Default TTL",
      cell: ({ defaultTtlMs }) => exactQuantity(defaultTtlMs, DURATION) || undefined,
    },
    ...(keyspaces.value.some(({ name }) => mayDrop(name)) ? usage : []),
    actionsColumn(({ name, ...settings }) => (
      <>
        {name !== "default" && mayDrop(name) && (
          <DialogButton
            class="quiet problem"
            opens={<DropKeyspace name={name} quota={quotaOf(name)} />}
          >
            Drop
          </DialogButton>
        )}
        {mayDrop(name) && (
          <DialogButton class="quiet" opens={<EditKeyspace name={name} {...settings} />}>
            Edit
          </DialogButton>
        )}
        {quotas && (
          <DialogButton class="quiet" opens={<SetQuota keyspace={name} quota={quotaOf(name)} />}>
            Set quota
          </DialogButton>
        )}
      </>
    )),
  ];
}

function replicationOf({ quorum }: KeyspaceInfo): VNode {
  if (quorum === undefined) return <Badge>Raft</Badge>;
  const { r, w, sloppy, savedRules } = quorum;
  const settings = [r && `R=${r}`, w && `W=${w}`, sloppy && "sloppy", savedRules && "saved rules"];
  return (
    <>
      <Badge tone="info">Quorum</Badge> <small>{settings.filter(Boolean).join(", ")}</small>
    </>
  );
}

function usageOf(quota: Quota | undefined, measure: "Bytes" | "Keys" | "Rate"): ComponentChildren {
  if (quota === undefined) return undefined;
  const format = measure === "Bytes" ? formatSize : formatCount;
  const used = quota[`used${measure}`];
  const max = quota[`max${measure}`];
  const text = `${quota.isCounted || measure === "Rate" ? "" : "≥ "}${format(used)}`;
  if (max === 0) return text;
  const tone = used >= max ? "problem" : used >= 0.8 * max ? "warning" : "info";
  return (
    <Meter fraction={used / max} tone={tone}>
      {text} of {format(max)}
    </Meter>
  );
}

function measured(size: Size | undefined, measure: "Bytes" | "Keys"): string | undefined {
  if (size === undefined) return undefined;
  const text = measure === "Bytes" ? formatSize(size.bytes) : formatCount(size.keys);
  return size.isExact ? text : `> ${text}`;
}

function DropKeyspace({ name, quota }: { name: string; quota: Quota | undefined }): VNode {
  const size = useQuery<Size>(
    async (signal) =>
      quota?.isCounted
        ? { keys: quota.usedKeys, bytes: quota.usedBytes, isExact: true }
        : await call("measureKeyspace", { keyspace: name }, signal),
    [],
  );
  return (
    <ActionDialog
      title={`Drop keyspace ${name}`}
      verb="Drop"
      isDestructive
      confirmWith={name}
      plan={() => action("dropKeyspace", { name }, `Dropped keyspace ${name}`)}
    >
      <p>This permanently deletes the keyspace, all its keys and the grants on it.</p>
      <Loaded query={size}>
        {({ keys, bytes, isExact }) => (
          <p>
            It holds{" "}
            <strong>
              {isExact ? "" : "more than "}
              {counted(keys, "key")} ({formatSize(bytes)})
            </strong>
            .
          </p>
        )}
      </Loaded>
    </ActionDialog>
  );
}

function SetQuota({ keyspace, quota }: { keyspace: string; quota: Quota | undefined }): VNode {
  const bytes = useSignal(exactQuantity(quota?.maxBytes ?? 0, SIZE));
  const keys = useSignal(exactQuantity(quota?.maxKeys ?? 0, COUNT));
  const rate = useSignal(exactQuantity(quota?.maxRate ?? 0, COUNT));
  const plan = (): Action => {
    const limits = [
      ["maxBytes", parseQuantity(bytes.value, SIZE, "The maximum size")],
      ["maxKeys", parseQuantity(keys.value, COUNT, "The maximum number of keys")],
      ["maxRate", parseQuantity(rate.value, COUNT, "The maximum rate")],
    ] as const;
    const changed = limits.filter(([name, limit]) => limit !== (quota?.[name] ?? 0));
    if (changed.length === 0) throw new RangeError("Change at least one limit.");
    return action(
      "setQuota",
      { keyspace, ...Object.fromEntries(changed) },
      `Set the quota of ${keyspace}`,
    );
  };
  return (
    <ActionDialog title={`Quota of ${keyspace}`} verb="Save" plan={plan}>
      <TextField
        label="Maximum size"
        value={bytes}
        placeholder="No limit"
        hint="Keys and values before replication, such as 10GiB."
      />
      <TextField label="Maximum keys" value={keys} placeholder="No limit" />
      <TextField label="Maximum calls per second" value={rate} placeholder="No limit" />
    </ActionDialog>
  );
}
