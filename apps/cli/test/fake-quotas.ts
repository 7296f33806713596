import type { QuotaAdmin, QuotaInfo, QuotaLimits } from "@titan/client";

/** Records changes, and lists what a test has put there. */
export class FakeQuotas implements QuotaAdmin {
  readonly changes: [string, QuotaLimits | "clear"][] = [];
  readonly listed: QuotaInfo[] = [];

  async set(keyspace: string, limits: QuotaLimits): Promise<void> {
    this.changes.push([keyspace, limits]);
  }

  async clear(keyspace: string): Promise<void> {
    this.changes.push([keyspace, "clear"]);
  }

  async list(): Promise<readonly QuotaInfo[]> {
    return this.listed;
  }
}
