/** better-auth sets cookies within its transactions, where a rollback does not reach them. */
import { tryGetCurrentAuthEndpointContext } from "@better-auth/core/context";

/** Returns a function that resets the current response's cookies and new session to what they are now. */
export function saveCookies(): () => void {
  const endpoint = tryGetCurrentAuthEndpointContext();
  const headers = endpoint?.responseHeaders;
  if (endpoint === undefined || headers === undefined) return () => {};
  const cookies = headers.getSetCookie();
  const { newSession } = endpoint.context;
  return () => {
    headers.delete("set-cookie");
    for (const cookie of cookies) headers.append("set-cookie", cookie);
    // Plugins set further cookies if they find a new session.
    endpoint.context.setNewSession(newSession);
  };
}
