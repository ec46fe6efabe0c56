import { Fragment, type ComponentChildren } from 'preact';
import type { Sortable } from '../../../core/text/list-order.js';
import type { Order } from '../state/list-view.js';

export interface Column<Row> {
  readonly title: string;
  /** shown in place of the title */
  readonly heading?: ComponentChildren;
  readonly cell: (row: Row) => ComponentChildren;
  /** what a `List` sorts by. Its filter searches the values that are strings. */
  readonly value?: (row: Row) => Sortable;
  /** in a list that the daemon pages, what it sorts by */
  readonly field?: string;
  /**
   * `mono` for ids, `end` to align right, `wide` to hide it on a phone, `fill` to take the rest,
   * `wrap` for several lines
   */
  readonly class?: string;
}

export interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly rowKey: (row: Row) => string;
  /** content that spans the table below a row */
  readonly below?: (row: Row) => ComponentChildren;
  /** the order that the rows are in. It turns the headings of sortable columns into buttons. */
  readonly order?: Order | undefined;
}

/** Draws every row, so the caller has to page long lists. */
export const Table = <Row,>({ label, columns, rows, rowKey, below, order }: TableProps<Row>) => (
  <div class="table" tabIndex={0} role="group" aria-label={label}>
    <table aria-label={label}>
      <thead>
        <tr>
          {columns.map((column) => (
            <Heading key={column.title} column={column} order={order} />
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <Fragment key={rowKey(row)}>
            <tr>
              {columns.map((column) => (
                <td key={column.title} class={column.class}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
            <Spanning columns={columns.length}>{below?.(row)}</Spanning>
          </Fragment>
        ))}
      </tbody>
    </table>
  </div>
);

function Heading<Row>({ column, order }: { column: Column<Row>; order: Order | undefined }) {
  const { title, heading = title, value, field } = column;
  const direction = order?.isDescending ? 'descending' : 'ascending';
  return (
    <th scope="col" class={column.class} aria-sort={order?.title === title ? direction : undefined}>
      {order && (value ?? field) ? (
        <button type="button" class="sort" onClick={() => order.sortBy(title)}>
          {heading}
          <svg class="shape" viewBox="0 0 12 12" aria-hidden="true">
            <path d="M3 7.5l3-3l3 3" />
          </svg>
        </button>
      ) : (
        heading
      )}
    </th>
  );
}

const Spanning = ({ columns, children }: { columns: number; children: ComponentChildren }) =>
  children ? (
    <tr>
      <td colSpan={columns} class="spanning">
        {children}
      </td>
    </tr>
  ) : null;
