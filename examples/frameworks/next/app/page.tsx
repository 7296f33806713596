import type { ReactNode } from "react";
import { db } from "../lib/db";

// Without this, the build would render the page once, with the count of that moment.
export const dynamic = "force-dynamic";

export default async function Page(): Promise<ReactNode> {
  const visits = await db.get("visits");
  return <p>{`Visits: ${Number(visits ?? 0)}`}</p>;
}
