import type { VNode } from "preact";

const CIRCLE = "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0";
const PATHS = {
  overview: "M3 12h4l3-8 4 16 3-8h4",
  shards: "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z",
  clock: `${CIRCLE}M12 7v5l3 2`,
  key: "M3 16a4.5 4.5 0 1 0 9 0a4.5 4.5 0 1 0-9 0M11 12.5 20 4M17 7l3 3",
  layers: "M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 17l9 5 9-5",
  user: "M8 8a4 4 0 1 0 8 0a4 4 0 1 0-8 0M4 21c1-8 15-8 16 0",
  shield: "M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6z",
  folder: "M3 5h6l2 3h10v11H3z",
  table: "M3 5h18v14H3zM3 10h18M9 10v9",
  queue: "M4 6h10M4 12h10M4 18h10M18 6v12M15.5 15.5 18 18l2.5-2.5",
  ok: `${CIRCLE}M8 12l3 3 5-6`,
  info: `${CIRCLE}M12 11v5M12 8v.1`,
  warning: "M12 3l10 17H2zM12 10v4M12 17v.1",
  problem: `${CIRCLE}M9 9l6 6M15 9l-6 6`,
  check: "M5 12l5 5 9-10",
  close: "M6 6l12 12M18 6 6 18",
  plus: "M12 5v14M5 12h14",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  download: "M12 4v11M7 11l5 5 5-5M4 20h16",
  search: "M4 11a7 7 0 1 0 14 0a7 7 0 1 0-14 0M16 16l5 5",
  menu: "M4 6h16M4 12h16M4 18h16",
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }): VNode {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
