/** Chooses an index, exact values for its first fields, and a condition on the next one. */
import type { VNode } from "preact";
import { useId, useLayoutEffect, useState } from "preact/hooks";
import type { CollectionInfo, RecordFilter } from "../../model/api.js";
import { type Match, toFilter, toForm } from "../../model/record-filter.js";
import { validate } from "../../ui/action-dialog.js";
import { notify } from "../../ui/dialog.js";
import { Select, VERBATIM } from "../../ui/fields.js";
import { Icon } from "../../ui/icon.js";
import { goTo, type Place } from "./place.js";

const MATCHES: Readonly<Record<Match, string>> = {
  equals: "Equals",
  startsWith: "Starts with",
  range: "Range",
};
const ORDERS = { ascending: "Ascending", descending: "Descending" };

export function Filter({ place, info }: { place: Place; info: CollectionInfo }): VNode {
  const { filter, reverse } = place;
  const [form, setForm] = useState(toForm(filter));
  useLayoutEffect(() => setForm(toForm(filter)), [JSON.stringify(filter)]);
  const fields = info.indexes.find(({ name }) => name === filter.index)?.fields ?? [info.key];
  const show = (shown: RecordFilter): void => goTo({ ...place, filter: shown, record: undefined });
  const submit = (event: Event): void => {
    event.preventDefault();
    const typed = validate(() => toFilter(form, fields));
    if (typed instanceof Error) notify(typed.message, "problem");
    else show({ index: filter.index, ...typed });
  };
  const setValue = (at: number, text: string): void =>
    setForm({
      ...form,
      values: fields.map((_, one) => (one === at ? text : (form.values[one] ?? ""))),
    });
  return (
    <form class="filters" role="search" onSubmit={submit}>
      <Select
        label="Index"
        options={["", ...info.indexes.map(({ name }) => name)]}
        names={namesOf(info)}
        value={filter.index ?? ""}
        onChange={(index) => show({ index })}
      />
      {fields.map((field, at) => (
        <Value
          key={at}
          label={field}
          text={form.values[at]}
          onInput={(text) => setValue(at, text)}
        />
      ))}
      <Select
        label={fields.length > 1 ? "Last value" : "Match"}
        names={MATCHES}
        value={form.match}
        onChange={(match) => setForm({ ...form, match: match as Match })}
      />
      {form.match === "range" && (
        <Value label="Up to" text={form.end} onInput={(end) => setForm({ ...form, end })} />
      )}
      <Select
        label="Order"
        names={ORDERS}
        value={reverse ? "descending" : "ascending"}
        onChange={(order) => goTo({ ...place, reverse: order === "descending" })}
      />
      <button type="submit">
        <Icon name="search" />
        Find
      </button>
    </form>
  );
}

function namesOf({ indexes }: CollectionInfo): Record<string, string> {
  const named = indexes.map(({ name, unique, where, state }) => {
    const notes = [unique && "unique", where && "partial", state === "building" && state];
    const text = notes.filter(Boolean).join(", ");
    return [name, text === "" ? name : `${name} (${text})`] as const;
  });
  return Object.fromEntries([["", "Primary key"], ...named]);
}

interface ValueProps {
  label: string;
  text: string | undefined;
  onInput: (text: string) => void;
}

function Value({ label, text = "", onInput }: ValueProps): VNode {
  const id = useId();
  return (
    <div class="field wide">
      <label for={id}>{label}</label>
      <input
        {...VERBATIM}
        id={id}
        type="text"
        placeholder="Any"
        value={text}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
    </div>
  );
}
