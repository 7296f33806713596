/** Badges, notices, and the empty, loading and failed states. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { formatDuration } from "../model/quantities.js";
import { elapsedSince } from "../state/browser.js";
import { CallError } from "../state/http.js";
import type { Query } from "../state/query.js";
import { Icon, type IconName } from "./icon.js";

const PATIENCE_MS = 3000;

export type Tone = "ok" | "info" | "warning" | "problem";

interface Parent {
  children?: ComponentChildren;
}

export function Badge({ tone, children }: Parent & { tone?: Tone | undefined }): VNode {
  return <span class={`badge ${tone ?? ""}`}>{children}</span>;
}

/** A bar beside a figure. */
export function Meter({
  fraction,
  tone = "info",
  children,
}: Parent & { fraction: number; tone?: Tone }): VNode {
  return (
    <span class={`meter ${tone}`}>
      <span class="track">
        <span style={{ width: `${Math.min(100, 100 * fraction)}%` }} />
      </span>
      {children}
    </span>
  );
}

/** Only the title is announced, since the rest may contain a running clock. */
export function Notice({ tone, title, children }: Parent & { tone: Tone; title: string }): VNode {
  return (
    <div class={`notice ${tone}`}>
      <Icon name={tone} />
      <div>
        <strong role={tone === "problem" ? "alert" : "status"}>{title}</strong> {children}
      </div>
    </div>
  );
}

export function asSentence(message: string): string {
  return message.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase()).replace(/\.?$/, ".");
}

export function Failure({ error, children }: Parent & { error: Error }): VNode {
  return (
    <Notice tone="problem" title={asSentence(error.message)}>
      {error instanceof CallError && <code>{error.code}</code>} {children}
    </Notice>
  );
}

export function Empty({
  icon,
  title,
  children,
}: Parent & { icon: IconName; title: string }): VNode {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      <p>{children}</p>
    </div>
  );
}

export function Loading(): VNode {
  const [sinceMs] = useState(Date.now);
  const waitedMs = elapsedSince(sinceMs);
  if (waitedMs > PATIENCE_MS) {
    return (
      <Notice tone="warning" title="Waiting for the node.">
        It has not answered for {formatDuration(waitedMs)}.
      </Notice>
    );
  }
  return (
    <div class="loading" role="status" aria-label="Loading">
      <span />
      <span />
      <span />
    </div>
  );
}

export function AdminOnly(): VNode {
  return (
    <div class="card">
      <Empty icon="shield" title="For administrators only">
        This page requires the admin permission on all keyspaces.
      </Empty>
    </div>
  );
}

function Lag<Data>({ query }: { query: Query<Data> }): VNode | null {
  if (!query.isBehind) return null;
  return (
    <Notice tone="info" title="This view is catching up.">
      It was read {formatDuration(elapsedSince(query.readAtMs.value))} ago.
    </Notice>
  );
}

export function Loaded<Data>({
  query,
  children,
}: {
  query: Query<Data>;
  children: (data: Data) => ComponentChildren;
}): VNode {
  const data = query.data.value;
  const error = query.error.value;
  return (
    <>
      {error && (
        <Failure error={error}>
          {data !== undefined && "The data below may be out of date. "}
          <button type="button" class="link" onClick={query.reload}>
            Try again
          </button>
        </Failure>
      )}
      {data !== undefined && !error && <Lag query={query} />}
      {data === undefined ? !error && <Loading /> : children(data)}
    </>
  );
}
