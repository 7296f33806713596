/** Asks a registry whether its user may publish in a scope, without publishing anything. */

const NPM_HOST = "registry.npmjs.org";

/** @param {string} registry */
export function isNpm(registry) {
  return new URL(registry).host === NPM_HOST;
}

/**
 * What npm's errors about rights mean for an upload.
 * @param {string} name the package
 * @param {string} registry
 * @param {{ isTrusted: boolean }} options whether a workflow uploads it as a trusted publisher
 * @returns {string}
 */
export function explainRefusal(name, registry, { isTrusted }) {
  if (!isTrusted) {
    return `E401, E403 and E404 mean that you lack the rights to ${name} on ${registry}.`;
  }
  return (
    `ENEEDAUTH, E401, E403 and E404 mean that this workflow is no trusted publisher of ${name}, or ` +
    "that its registration has expired: npm disables a new one that has not published within two " +
    "days. Delete it on npm, and register it again."
  );
}

/**
 * @param {string} scope such as "@titan"
 * @param {string} registry
 * @param {(...args: string[]) => { output?: string, code?: string }} ask runs npm for that registry;
 *   `code` is the code of its error
 * @returns {{ isRefused: boolean, message: string }}
 */
export function checkRights(scope, registry, ask) {
  const refused = (message) => ({ isRefused: true, message });
  const accepted = (message) => ({ isRefused: false, message });
  const unknown = (what, code) =>
    accepted(`${registry} does not report ${what} (${code}), so only publishing shows the rights`);

  const login = ask("whoami");
  const user = login.output;
  if (["ENEEDAUTH", "E401"].includes(login.code) || ["", "undefined"].includes(user)) {
    return refused(`you are not logged in: run \`npm login --registry=${registry}\``);
  }
  if (user === undefined) {
    if (/^E\d{3}$/.test(login.code)) return unknown("who is logged in", login.code);
    return refused(`${registry} cannot be reached (${login.code})`);
  }
  if (`@${user}` === scope) return accepted(`${user} owns ${scope} on ${registry}`);

  const { output, code } = ask("org", "ls", scope.slice(1), "--json");
  // Other registries have no organisations, and give the same answer for every scope.
  if (output === undefined && !(code === "E404" && isNpm(registry))) {
    return unknown(`the members of ${scope} to ${user}`, code);
  }
  if (Object.hasOwn(JSON.parse(output || "{}"), user)) {
    return accepted(`${user} is a member of ${scope} on ${registry}`);
  }
  return refused(
    `${user} is no member of ${scope} on ${registry}: create or join that organisation, or see ` +
      "docs/internals/releasing.md#if-the-scope-is-not-available",
  );
}
