/** The findings of `titan doctor`. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import type { Overview } from "../../model/api.js";
import { counted } from "../../model/quantities.js";
import { isOverviewStale } from "../../state/live.js";
import { Icon } from "../../ui/icon.js";

const HEADLINES = {
  ok: "The cluster is healthy",
  warning: "The cluster needs attention",
  problem: "The cluster has problems",
};

export function Health({ findings, causes }: Pick<Overview, "findings" | "causes">): VNode {
  const [showsAll, setShowsAll] = useState(false);
  const passed = findings.filter(({ severity }) => severity === "ok");
  const items = [...causes, ...passed.map((one) => ({ ...one, effects: [] }))];
  const count = (severity: string): number =>
    items.filter((one) => one.severity === severity).length;
  const found = (["problem", "warning"] as const).filter((severity) => count(severity) > 0);
  const isStale = isOverviewStale();
  const tone = isStale ? "warning" : (found[0] ?? "ok");
  const summary = [
    ...found.map((severity) => counted(count(severity), severity)),
    `${counted(count("ok"), "check")} passed`,
  ];
  const shown = items.filter(({ severity }) => showsAll || severity !== "ok");
  return (
    <section class={`card health ${tone}`} aria-label="Health">
      <header>
        <div class="row">
          <Icon name={tone} />
          <h2 aria-live="polite">{isStale ? "Last known health" : HEADLINES[tone]}</h2>
          <span class="muted">{summary.join(", ")}</span>
        </div>
        <button
          type="button"
          class="quiet"
          aria-expanded={showsAll}
          onClick={() => setShowsAll(!showsAll)}
        >
          {showsAll ? "Hide passed checks" : "Show all checks"}
        </button>
      </header>
      {shown.length > 0 && (
        <ul>
          {shown.map(({ severity, meaning, advice, effects }) => (
            <li class={severity}>
              <Icon name={severity} />
              <div>
                <span class="visually-hidden">{severity}: </span>
                {withCode(meaning)}
                {advice && <p class="muted">{withCode(advice)}</p>}
                {effects.length > 0 && (
                  <details open>
                    <summary>{counted(effects.length, "effect")}</summary>
                    {effects.map((effect) => (
                      <p class="muted">{withCode(effect.meaning)}</p>
                    ))}
                  </details>
                )}
              </div>
            </li>
          ))}
        </ul>
      )}
    </section>
  );
}

export function withCode(text: string): ComponentChildren {
  return text.split("`").map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part));
}
