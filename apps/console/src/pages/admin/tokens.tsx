import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { COMMANDS } from "../../model/cli.js";
import { DURATION, formatDate, parseQuantity } from "../../model/quantities.js";
import { call } from "../../state/http.js";
import { type Action, ActionDialog, action, RemoveButton } from "../../ui/action-dialog.js";
import { closeDialog, Dialog, openDialog } from "../../ui/dialog.js";
import { TextField } from "../../ui/fields.js";
import { actionsColumn, Card, type Column, Table } from "../../ui/layout.js";
import { Snippet } from "../../ui/snippet.js";
import { Badge, Notice } from "../../ui/status.js";
import type { Access } from "./access.js";

type Token = Access["users"][number]["tokens"][number] & { readonly user: string };

const COLUMNS: readonly Column<Token>[] = [
  { title: "ID", cell: ({ id }) => <code>{id}</code> },
  { title: "User", cell: ({ user }) => user },
  { title: "Created", cell: ({ createdAtMs }) => formatDate(createdAtMs) },
  {
    title: "Expires",
    cell: ({ expiresAtMs }) =>
      expiresAtMs ? (
        <>
          {formatDate(expiresAtMs)}{" "}
          {expiresAtMs < Date.now() && <Badge tone="warning">Expired</Badge>}
        </>
      ) : (
        "Never"
      ),
  },
  actionsColumn(({ id, user }) => (
    <RemoveButton
      title={`Revoke a token of ${user}`}
      verb="Revoke"
      plan={() => action("revokeToken", { id }, "Revoked the token")}
    >
      <p>
        Clients that use the token <code>{id}</code> lose access. This cannot be undone.
      </p>
    </RemoveButton>
  )),
];

export function Tokens({ users }: Pick<Access, "users">): VNode {
  const rows = users.flatMap(({ name, tokens }) =>
    tokens.map((token) => ({ ...token, user: name })),
  );
  return (
    <Card title="Tokens">
      {rows.length === 0 ? (
        <p class="card-text muted">No user has a token.</p>
      ) : (
        <Table label="Tokens" columns={COLUMNS} rows={rows} idOf={({ id }) => id} />
      )}
    </Card>
  );
}

export function CreateToken({ user }: { user: string }): VNode {
  const ttl = useSignal("");
  const plan = (): Action => {
    const ttlMs = parseQuantity(ttl.value, DURATION, "The validity");
    const request = { user, ...(ttlMs > 0 && { ttlMs }) };
    return {
      commands: COMMANDS.createToken(request),
      async run() {
        const { token } = await call("createToken", request);
        openDialog(<Secret user={user} token={token} />);
        return undefined;
      },
    };
  };
  return (
    <ActionDialog title={`New token for ${user}`} verb="Create" plan={plan}>
      <TextField
        label="Valid for"
        value={ttl}
        placeholder="Until revoked"
        hint="Such as 12h or 90d."
      />
    </ActionDialog>
  );
}

function Secret({ user, token }: { user: string; token: string }): VNode {
  return (
    <Dialog title={`Token for ${user}`}>
      <div class="dialog-body">
        <Notice tone="warning" title="Copy the token now.">
          It cannot be shown again.
        </Notice>
        <Snippet label="Token" text={token} autofocus />
      </div>
      <footer>
        <button type="button" class="primary" onClick={closeDialog}>
          Done
        </button>
      </footer>
    </Dialog>
  );
}
