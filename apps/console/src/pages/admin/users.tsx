import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { type Action, ActionDialog, action, RemoveButton } from "../../ui/action-dialog.js";
import { CreateButton, DialogButton } from "../../ui/dialog.js";
import { Checkboxes, required, TextField } from "../../ui/fields.js";
import { actionsColumn, type Column, PageHeader, TableCard } from "../../ui/layout.js";
import { Badge, Empty, Loaded } from "../../ui/status.js";
import { type Access, AccessMode, useAccess } from "./access.js";
import { CreateToken, Tokens } from "./tokens.js";

type User = Access["users"][number];

export function UsersPage(): VNode {
  const query = useAccess();
  const roles = query.data.value?.roles.map(({ name }) => name) ?? [];
  return (
    <>
      <PageHeader
        title="Users"
        note="A user has roles, and signs in with a token or a client certificate."
      >
        {query.data.value && <CreateButton label="New user" opens={<EditUser roles={roles} />} />}
      </PageHeader>
      <AccessMode />
      <Loaded query={query}>
        {({ users }) =>
          users.length === 0 ? (
            <div class="card">
              <Empty icon="user" title="No users yet">
                Create one for each application and each person.
              </Empty>
            </div>
          ) : (
            <>
              <TableCard label="Users" columns={columnsOf(roles)} rows={users} />
              <Tokens users={users} />
            </>
          )
        }
      </Loaded>
    </>
  );
}

function columnsOf(roles: readonly string[]): Column<User>[] {
  return [
    { title: "Name", cell: ({ name }) => <strong>{name}</strong> },
    {
      title: "Roles",
      cell: (user) =>
        user.roles.length === 0 ? undefined : (
          <div class="row">
            {user.roles.map((role) => (
              <Badge>{role}</Badge>
            ))}
          </div>
        ),
    },
    {
      title: "Certificate names",
      cell: ({ certificateNames }) => certificateNames.join(", ") || undefined,
    },
    { title: "Tokens", kind: "number", cell: ({ tokens }) => tokens.length },
    actionsColumn((user) => (
      <>
        <DialogButton class="quiet" opens={<CreateToken user={user.name} />}>
          New token
        </DialogButton>
        <DialogButton class="quiet" opens={<EditUser user={user} roles={roles} />}>
          Edit
        </DialogButton>
        <RemoveButton
          title={`Delete user ${user.name}`}
          verb="Delete"
          plan={() => action("deleteUser", { name: user.name }, `Deleted user ${user.name}`)}
        >
          <p>All tokens of this user stop working. This cannot be undone.</p>
        </RemoveButton>
      </>
    )),
  ];
}

function without(all: readonly string[] = [], some: readonly string[] = []): string[] {
  return all.filter((one) => !some.includes(one));
}

/** Sends only the differences, so a concurrent change by another administrator is kept. */
function EditUser({ user, roles }: { user?: User; roles: readonly string[] }): VNode {
  const name = useSignal(user?.name ?? "");
  const chosenRoles = useSignal(user?.roles ?? []);
  const keptNames = useSignal(user?.certificateNames ?? []);
  const newName = useSignal("");
  const plan = (): Action => {
    const request = {
      name: required(name.value.trim(), "a name"),
      create: user === undefined,
      addRoles: without(chosenRoles.value, user?.roles),
      removeRoles: without(user?.roles, chosenRoles.value),
      addCertificateNames: without([newName.value.trim()], [""]),
      removeCertificateNames: without(user?.certificateNames, keptNames.value),
    };
    const planned = action(
      "changeUser",
      request,
      `${user ? "Changed" : "Created"} user ${request.name}`,
    );
    if (planned.commands.length === 0) throw new RangeError("Change a role or a certificate name.");
    return planned;
  };
  return (
    <ActionDialog
      title={user ? `Edit user ${user.name}` : "New user"}
      verb={user ? "Save" : "Create"}
      plan={plan}
    >
      {!user && <TextField label="Name" value={name} />}
      <Checkboxes label="Roles" options={roles} value={chosenRoles} />
      {user && user.certificateNames.length > 0 && (
        <Checkboxes label="Certificate names" options={user.certificateNames} value={keptNames} />
      )}
      <TextField
        label="Add a certificate name"
        value={newName}
        placeholder="Optional"
        hint="A client certificate with this name signs in as the user."
      />
    </ActionDialog>
  );
}
