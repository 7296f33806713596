/** The frame of every page: navigation, connection state and account. */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import type { Session } from "./model/api.js";
import { formatDuration } from "./model/quantities.js";
import { KeyspacesPage } from "./pages/admin/keyspaces.js";
import { RolesPage } from "./pages/admin/roles.js";
import { UsersPage } from "./pages/admin/users.js";
import { OverviewPage } from "./pages/cluster/overview.js";
import { ShardsPage } from "./pages/cluster/shards.js";
import { SlowCallsPage } from "./pages/cluster/slow-calls.js";
import { CollectionsPage } from "./pages/collections/collections.js";
import { KeysPage } from "./pages/keys/keys.js";
import { QueuesPage } from "./pages/queues/queues.js";
import { elapsedSince, pagePath, THEMES, theme } from "./state/browser.js";
import { keepFocusWithin } from "./state/focus.js";
import { token } from "./state/http.js";
import {
  isDisconnected,
  isLive,
  isOverviewStale,
  overview,
  refusal,
  startLive,
} from "./state/live.js";
import { isPageBehind } from "./state/query.js";
import { isAdmin, signOut } from "./state/session.js";
import { Overlays } from "./ui/dialog.js";
import { Segmented } from "./ui/fields.js";
import { Icon, type IconName } from "./ui/icon.js";
import { PageHeader } from "./ui/layout.js";
import { AdminOnly, Badge, Failure, Notice } from "./ui/status.js";

interface Page {
  readonly path: string;
  readonly title: string;
  readonly icon: IconName;
  readonly View: () => VNode;
  /** The heading above this page in the navigation. */
  readonly group?: string;
  readonly needsAdmin?: boolean;
}

const PAGES: readonly Page[] = [
  { path: "", title: "Overview", icon: "overview", View: OverviewPage, group: "Cluster" },
  { path: "shards", title: "Shards", icon: "shards", View: ShardsPage },
  { path: "slow-calls", title: "Slow calls", icon: "clock", View: SlowCallsPage, needsAdmin: true },
  { path: "keys", title: "Keys", icon: "key", View: KeysPage, group: "Data" },
  { path: "collections", title: "Collections", icon: "table", View: CollectionsPage },
  { path: "queues", title: "Queues", icon: "queue", View: QueuesPage },
  { path: "keyspaces", title: "Keyspaces", icon: "layers", View: KeyspacesPage },
  {
    path: "users",
    title: "Users",
    icon: "user",
    View: UsersPage,
    group: "Access",
    needsAdmin: true,
  },
  { path: "roles", title: "Roles", icon: "shield", View: RolesPage, needsAdmin: true },
];

export function Shell({ session }: { session: Session }): VNode {
  const path = pagePath.value;
  const page = PAGES.find((one) => one.path === path);
  const main = useRef<HTMLElement>(null);
  const shownPath = useRef(path);
  useEffect(startLive, []);
  useEffect(() => keepFocusWithin(main.current as HTMLElement), []);
  useLayoutEffect(() => {
    document.title = `${page?.title ?? "Page not found"} · ${session.nodeId} · Titan`;
    if (shownPath.current !== path) main.current?.focus({ preventScroll: true });
    shownPath.current = path;
    scrollTo(0, 0);
  }, [path]);
  return (
    <div class="shell">
      <header class="sidebar">
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <Sidebar session={session} />
      </header>
      <main ref={main} tabIndex={-1}>
        <Staleness nodeId={session.nodeId} />
        <Content key={path} page={page} />
      </main>
      <Overlays />
    </div>
  );
}

function Content({ page }: { page: Page | undefined }): VNode {
  const [error] = useErrorBoundary(reportError.bind(window));
  if (error) return <Failure error={error as Error}>Reload the page to continue.</Failure>;
  if (page === undefined)
    return <PageHeader title="Page not found" note={<a href="#/">Go to the overview</a>} />;
  if (page.needsAdmin && !isAdmin.value)
    return (
      <>
        <PageHeader title={page.title} />
        <AdminOnly />
      </>
    );
  return <page.View />;
}

function Sidebar({ session }: { session: Session }): VNode {
  const isOpen = useSignal(false);
  return (
    <>
      <div class="brand">
        <img src="icon.svg" alt="" width={26} height={26} />
        <strong>Titan</strong>
        <Connection />
        <button
          type="button"
          class="quiet menu-button"
          aria-label="Menu"
          aria-expanded={isOpen.value}
          onClick={() => (isOpen.value = !isOpen.value)}
        >
          <Icon name={isOpen.value ? "close" : "menu"} />
        </button>
      </div>
      <div class={`menu ${isOpen.value ? "open" : ""}`}>
        <nav aria-label="Pages">
          {PAGES.filter(({ needsAdmin }) => session.isAdmin || !needsAdmin).map(
            ({ path, title, icon, group }) => (
              <>
                {group && <small>{group}</small>}
                <a
                  href={`#/${path}`}
                  aria-current={path === pagePath.value && "page"}
                  onClick={() => (isOpen.value = false)}
                >
                  <Icon name={icon} />
                  {title}
                </a>
              </>
            ),
          )}
        </nav>
        <div class="account">
          {(session.user || token.value) && (
            <div class="row spread">
              <strong>{session.user}</strong>
              {token.value && (
                <button type="button" class="quiet" onClick={signOut}>
                  Sign out
                </button>
              )}
            </div>
          )}
          <Segmented
            label="Theme"
            options={THEMES}
            value={theme.value}
            onChange={(chosen) => (theme.value = chosen)}
          />
          <small>
            {session.nodeId} · {session.version} · <a href="licenses.txt">Licences</a>
          </small>
        </div>
      </div>
    </>
  );
}

function Connection(): VNode {
  if (isDisconnected.value) return <Badge tone="problem">Offline</Badge>;
  if (overview.value === undefined) return <Badge>Connecting</Badge>;
  if (!overview.value.hasMajority || isOverviewStale()) return <Badge tone="warning">Stale</Badge>;
  if (isPageBehind()) return <Badge tone="warning">Behind</Badge>;
  if (pagePath.value === "keys" && !isLive.value) return <Badge>Not live</Badge>;
  return <Badge tone="ok">Live</Badge>;
}

function Staleness({ nodeId }: { nodeId: string }): VNode | null {
  const { atMs, hasMajority, majorityLostMs } = overview.value ?? {};
  const ageMs = atMs === undefined ? 0 : elapsedSince(atMs);
  const age = atMs !== undefined && `The cluster status is ${formatDuration(ageMs)} old.`;
  if (isDisconnected.value && refusal.value) {
    return <Failure error={refusal.value}>{age} The console reconnects automatically.</Failure>;
  }
  if (isDisconnected.value) {
    return (
      <Notice tone="problem" title={`${nodeId} does not respond.`}>
        {age} The console reconnects automatically. You can also open it on another node.
      </Notice>
    );
  }
  if (hasMajority === false) {
    return (
      <Notice tone="problem" title={`${nodeId} cannot reach a majority of the nodes.`}>
        {majorityLostMs !== undefined &&
          `It last did ${formatDuration(majorityLostMs + ageMs)} ago. `}
        You see its own view of the cluster and of the keys, which may be out of date.
      </Notice>
    );
  }
  return isOverviewStale() ? (
    <Notice tone="warning" title={`Waiting for ${nodeId}.`}>
      {age}
    </Notice>
  ) : null;
}
