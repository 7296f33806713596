/** Users, roles and tokens as people and scripts read them. */
import type { CallerInfo, NewToken, RoleInfo, UserInfo } from "@titan/client";
import { jsonBytes } from "./input/operations.js";
import { printable } from "./output/printable.js";
import { table } from "./output/table.js";
import type { Rendering, TextStyle } from "./rendering.js";

export type AccessReport = { readonly kind: "access" } & (
  | { readonly about: "users" | "tokens"; readonly users: readonly UserInfo[] }
  | { readonly about: "roles"; readonly roles: readonly RoleInfo[] }
  | { readonly about: "caller"; readonly caller: CallerInfo }
  | { readonly about: "mode"; readonly mode: string; readonly advice: string }
  /** The secret is shown unless it went to `file`. */
  | {
      readonly about: "new-token";
      readonly user: string;
      readonly made: NewToken;
      readonly file: string | undefined;
    }
);

export function renderAccess(report: AccessReport, style: TextStyle): Rendering {
  switch (report.about) {
    case "users": {
      const rows = report.users.map(({ name, roles, tokens, certificateNames }) => [
        name,
        roles.join(", ") || "-",
        String(tokens.length),
        certificateNames.join(", ") || "-",
      ]);
      return { out: table(["USER", "ROLES", "TOKENS", "CERTIFICATE NAMES"], rows, style.colors) };
    }
    case "tokens": {
      const rows = tokensOf(report.users).map((one) => [
        one.id,
        one.user,
        timeText(one.createdAtMs),
        timeText(one.expiresAtMs),
      ]);
      return { out: table(["ID", "USER", "CREATED", "EXPIRES"], rows, style.colors) };
    }
    case "roles":
      return { out: rolesText(report.roles, style) };
    case "caller": {
      const { user = "(none)", mode, roles } = report.caller;
      const grants = roles.length === 0 ? "" : `\n${rolesText(roles, style)}`;
      return { out: `User: ${user}\nAccess control: ${mode}\n${grants}` };
    }
    case "mode":
      // Standard output is kept for the token that `access enable` may have printed.
      return { note: `Access control is ${report.mode}. ${report.advice}\n` };
    case "new-token": {
      const { user, made, file } = report;
      const what = `token ${made.id} for user ${user} (expires: ${timeText(made.expiresAtMs)})`;
      if (file !== undefined) return { note: `Wrote ${what} to ${file}.\n` };
      return { out: `${made.token}\n`, note: `Made ${what}. It cannot be shown again.\n` };
    }
  }
}

export function accessJson(report: AccessReport): object {
  switch (report.about) {
    case "users":
      return { users: report.users };
    case "tokens":
      return { tokens: tokensOf(report.users) };
    case "roles":
      return { roles: report.roles.map(roleJson) };
    case "caller":
      return { ...report.caller, roles: report.caller.roles.map(roleJson) };
    case "mode":
      return { mode: report.mode };
    case "new-token": {
      const { user, made, file } = report;
      return { user, ...made, token: file === undefined ? made.token : undefined, file };
    }
  }
}

function rolesText(roles: readonly RoleInfo[], { colors, encodings }: TextStyle): string {
  const rows = roles.flatMap(({ name, grants }) =>
    grants.length === 0
      ? [[name, "-", "-", "-"]]
      : grants.map(({ permission, keyspace, prefix }) => [
          name,
          permission,
          keyspace,
          prefix.length === 0 ? "(all keys)" : printable(prefix, encodings.key),
        ]),
  );
  return table(["ROLE", "PERMISSION", "KEYSPACE", "PREFIX"], rows, colors);
}

function roleJson({ name, grants }: RoleInfo): object {
  return { name, grants: grants.map((grant) => ({ ...grant, prefix: jsonBytes(grant.prefix) })) };
}

function tokensOf(users: readonly UserInfo[]) {
  return users.flatMap(({ name, tokens }) => tokens.map((token) => ({ user: name, ...token })));
}

function timeText(ms: number | undefined): string {
  return ms === undefined ? "never" : new Date(ms).toISOString().replace(/\.\d+/, "");
}
