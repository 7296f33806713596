/** The building blocks of a page. */
import type { ComponentChildren, VNode } from "preact";

interface Titled {
  title: string;
  note?: ComponentChildren;
  children?: ComponentChildren;
}

export function PageHeader({ title, note, children }: Titled): VNode {
  return (
    <header class="page-header">
      <div>
        <h1>{title}</h1>
        <p class="muted">{note}</p>
      </div>
      <div class="row">{children}</div>
    </header>
  );
}

export function Card({ title, note, children }: Titled): VNode {
  return (
    <section class="card" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <div class="row muted small">{note}</div>
      </header>
      {children}
    </section>
  );
}

export interface Column<Row> {
  readonly title: string;
  readonly kind?: "number" | "actions";
  readonly cell: (row: Row) => ComponentChildren;
}

export function actionsColumn<Row>(cell: Column<Row>["cell"]): Column<Row> {
  return { title: "Actions", kind: "actions", cell };
}

interface TableProps<Row> {
  label: string;
  columns: readonly Column<Row>[];
  rows: readonly Row[];
  /** Keeps the focus with its row when rows move. */
  idOf?: (row: Row) => string | number;
}

export function Table<Row>({ label, columns, rows, idOf }: TableProps<Row>): VNode {
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label={label}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(({ title, kind }) => (
              <th scope="col" class={kind}>
                <span class={kind === "actions" ? "visually-hidden" : ""}>{title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={idOf?.(row)}>
              {columns.map(({ title, kind, cell }) => (
                <td class={kind} data-title={title}>
                  {cell(row) ?? <span class="muted">–</span>}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** A card that holds only a table, whose rows are identified by their names. */
export function TableCard<Row extends { name: string }>(table: TableProps<Row>): VNode {
  return (
    <div class="card">
      <Table {...table} idOf={({ name }) => name} />
    </div>
  );
}

export function Fact({ title, note, children }: Titled): VNode {
  return (
    <div>
      <dt>{title}</dt>
      <dd>
        {children}
        {note && <small>{note}</small>}
      </dd>
    </div>
  );
}
