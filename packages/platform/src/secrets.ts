/** Keeps credentials out of messages and logs. Nothing here may need Node.js. */

export const HIDDEN = "(hidden)";

/**
 * Matches a token without slashes, base64, and PEM as text or in base64. Base64 without padding
 * must have at least ten capital letters, which distinguishes it from a path.
 */
const SECRET =
  /^[\w+=-]{32,}$|^[\w+/]{42,}==?$|^(?=(?:[^A-Z]*[A-Z]){10})[a-zA-Z\d+/]{42,}$|-----BEGIN|^LS0tLS1CRUdJTi/;

/**
 * Whether a key or token seems to have been given in place of a path. It must not be logged. The
 * text may be a whole key file, with several keys and comments, or a key in quotes.
 */
export function looksLikeSecret(text: string): boolean {
  return text.split(/[\s"'#]+/).some((word) => SECRET.test(word));
}

/** Hides the user, password and query of an address, which need not be a valid URL. */
export function withoutCredentials(address: string): string {
  const [scheme = ""] = /^[a-z][a-z\d+.-]*:\/\//i.exec(address) ?? [];
  const hostAt = address.lastIndexOf("@") + 1;
  // The "@" may be part of a query, in which case the text after it is no host.
  if (address.slice(0, hostAt).includes("?")) return scheme + HIDDEN;
  const user = hostAt === 0 ? "" : `${HIDDEN}@`;
  let rest = address.slice(hostAt || scheme.length).replace(/\?.+/s, `?${HIDDEN}`);
  // A list of URLs may have been split at a comma within a password. The start of the password then
  // appears in place of the port, so hide a port that is not a number.
  if (scheme !== "") rest = rest.replace(/^([^:[]*):(?!\d{0,6}(?:[/?]|$)).*/s, `$1:${HIDDEN}`);
  return scheme + user + rest;
}

/** Makes `inspect` show the result of `view`. The object's enumerable properties stay the same. */
export function inspectAs<T extends object>(object: T, view: () => object): T {
  const property = { value: view, configurable: true, writable: true };
  return Object.defineProperty(object, Symbol.for("nodejs.util.inspect.custom"), property);
}
