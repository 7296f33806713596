/**
 * A Cloudflare Worker that shortens links. It needs no `nodejs_compat`. Set the variable TITAN_URL
 * to the cluster's HTTP API, and the secret TITAN_TOKEN if access control is on.
 *
 *     PUT /NAME         stores the URL in the body, unless the name is taken
 *     GET /NAME         redirects there, and counts the visit
 *     GET /NAME?visits  shows the count
 */
import { isClientError, TitanClient } from "@titan/client/fetch";

interface Env {
  readonly TITAN_URL: string;
  readonly TITAN_TOKEN?: string;
}

/** One client serves all requests, and needs no closing. */
let titan: TitanClient | undefined;

async function handle(request: Request, db: TitanClient): Promise<Response> {
  const { pathname, searchParams } = new URL(request.url);
  const [link, visits] = [`links${pathname}`, `visits${pathname}`];
  if (request.method === "PUT") {
    const target = await request.text();
    if (!/^https:\/\/\S+$/.test(target) || !URL.canParse(target)) {
      return new Response("the body must be an https URL", { status: 400 });
    }
    const { applied } = await db.cas(link, { expected: "absent", value: target });
    return new Response(null, { status: applied ? 201 : 409 });
  }
  if (searchParams.has("visits")) return new Response((await db.get(visits)) ?? "0");
  const target = await db.get(link);
  if (target === undefined) return new Response("no such link", { status: 404 });
  await db.increment(visits);
  return Response.redirect(target, 302);
}

// oxlint-disable-next-line import/no-default-export -- Workers require it
export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    titan ??= new TitanClient({ url: env.TITAN_URL, token: env.TITAN_TOKEN });
    try {
      return await handle(request, titan);
    } catch (error) {
      if (!isClientError(error)) throw error;
      return Response.json({ code: error.code, outcome: error.outcome }, { status: 503 });
    }
  },
};
