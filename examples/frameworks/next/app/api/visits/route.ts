import { db } from "../../../lib/db";

export async function POST(): Promise<Response> {
  const { value } = await db.increment("visits");
  return Response.json({ visits: value });
}
