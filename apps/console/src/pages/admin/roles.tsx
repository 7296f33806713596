import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Grant } from "../../model/api.js";
import { escapeKey, parseEscaped } from "../../model/bytes.js";
import { counted } from "../../model/quantities.js";
import { keyspaces } from "../../state/session.js";
import { type Action, ActionDialog, action, RemoveButton } from "../../ui/action-dialog.js";
import { CreateButton, DialogButton } from "../../ui/dialog.js";
import { Checkboxes, required, Select, TextField } from "../../ui/fields.js";
import { Icon } from "../../ui/icon.js";
import { actionsColumn, type Column, PageHeader, TableCard } from "../../ui/layout.js";
import { Badge, Loaded } from "../../ui/status.js";
import { type Access, AccessMode, useAccess } from "./access.js";

type Role = Access["roles"][number];

const BUILT_IN = ["admin", "read-write", "read-only"];

export function RolesPage(): VNode {
  const query = useAccess();
  return (
    <>
      <PageHeader
        title="Roles"
        note="A role grants permissions on keyspaces or on prefixes within them."
      >
        {query.data.value && <CreateButton label="New role" opens={<AddGrant />} />}
      </PageHeader>
      <AccessMode />
      <Loaded query={query}>
        {({ roles, users }) => <TableCard label="Roles" columns={columnsOf(users)} rows={roles} />}
      </Loaded>
    </>
  );
}

function columnsOf(users: Access["users"]): Column<Role>[] {
  const countUsers = (name: string): number =>
    users.filter(({ roles }) => roles.includes(name)).length;
  return [
    { title: "Name", cell: ({ name }) => <strong>{name}</strong> },
    {
      title: "Grants",
      cell: (role) => (role.grants.length === 0 ? undefined : <Grants {...role} />),
    },
    { title: "Users", kind: "number", cell: ({ name }) => countUsers(name) },
    actionsColumn(({ name }) =>
      BUILT_IN.includes(name) ? (
        <Badge>Built in</Badge>
      ) : (
        <>
          <DialogButton class="quiet" opens={<AddGrant to={name} />}>
            Add grant
          </DialogButton>
          <RemoveButton
            title={`Delete role ${name}`}
            verb="Delete"
            plan={() => action("deleteRole", { name }, `Deleted role ${name}`)}
          >
            <p>
              The role is assigned to {counted(countUsers(name), "user")}. Deleting it cannot be
              undone.
            </p>
          </RemoveButton>
        </>
      ),
    ),
  ];
}

function Grants({ name, grants }: Role): VNode {
  return (
    <ul class="grants">
      {grants.map((grant) => (
        <li>
          <Badge tone="info">{grant.permission}</Badge>
          <Scope {...grant} />
          {!BUILT_IN.includes(name) && (
            <DialogButton
              class="quiet"
              aria-label={`Revoke ${grant.permission} on ${scopeOf(grant)} from ${name}`}
              opens={<RevokeGrant name={name} grant={grant} />}
            >
              <Icon name="close" />
            </DialogButton>
          )}
        </li>
      ))}
    </ul>
  );
}

function scopeOf({ keyspace, prefix }: Grant): string {
  const keys = prefix === "" ? "all keys" : `prefix ${escapeKey(atob(prefix))}`;
  return `${keys} in ${keyspace === "*" ? "all keyspaces" : keyspace}`;
}

function Scope({ keyspace, prefix }: Grant): VNode {
  return (
    <span>
      {prefix === "" ? (
        "all keys"
      ) : (
        <>
          prefix <code>{escapeKey(atob(prefix))}</code>
        </>
      )}{" "}
      in {keyspace === "*" ? "all keyspaces" : <strong>{keyspace}</strong>}
    </span>
  );
}

function AddGrant({ to }: { to?: string }): VNode {
  const [keyspace, setKeyspace] = useState("default");
  const role = useSignal(to ?? "");
  const prefix = useSignal("");
  const permissions = useSignal(["read"]);
  const plan = (): Action => {
    const name = required(role.value.trim(), "a name");
    if (permissions.value.length === 0) throw new RangeError("Select a permission.");
    const grant = permissions.value.map((permission) => ({
      permission,
      keyspace,
      prefix: btoa(parseEscaped(prefix.value)),
    }));
    const request = { name, grant, create: to === undefined };
    return action("changeRole", request, `${to ? "Changed" : "Created"} role ${name}`);
  };
  return (
    <ActionDialog
      title={to ? `Add a grant to ${to}` : "New role"}
      verb={to ? "Grant" : "Create"}
      plan={plan}
    >
      {!to && <TextField label="Name" value={role} />}
      <div class="pair">
        <Select
          label="Keyspace"
          options={[...keyspaces.value.map(({ name }) => name), "*"]}
          names={{ "*": "All keyspaces" }}
          value={keyspace}
          onChange={setKeyspace}
        />
        <TextField label="Prefix" value={prefix} placeholder="All keys" />
      </div>
      <Checkboxes label="Permissions" options={["read", "write", "admin"]} value={permissions} />
    </ActionDialog>
  );
}

function RevokeGrant({ name, grant }: { name: string; grant: Grant }): VNode {
  return (
    <ActionDialog
      title={`Revoke a grant of ${name}`}
      verb="Revoke"
      isDestructive
      plan={() => action("changeRole", { name, revoke: [grant] }, `Changed role ${name}`)}
    >
      <p>
        The role loses the {grant.permission} permission on <Scope {...grant} />.
      </p>
    </ActionDialog>
  );
}
