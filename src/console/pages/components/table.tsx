import { Fragment, type ComponentChildren } from 'preact';

export interface Column<Row> {
  readonly title: string;
  /** shown in place of the title */
  readonly heading?: ComponentChildren;
  readonly cell: (row: Row) => ComponentChildren;
  /**
   * `mono` for ids, `end` to align right, `wide` to hide it on a phone, `fill` to take the rest,
   * `wrap` for several lines
   */
  readonly class?: string;
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly rowKey: (row: Row) => string;
  /** content that spans the table below a row */
  readonly below?: (row: Row) => ComponentChildren;
}

/** Draws every row, so the caller has to page long lists. */
export const Table = <Row,>({ label, columns, rows, rowKey, below }: TableProps<Row>) => (
  <div class="table" tabIndex={0} role="group" aria-label={label}>
    <table aria-label={label}>
      <thead>
        <tr>
          {columns.map((column) => (
            <th key={column.title} scope="col" class={column.class}>
              {column.heading ?? column.title}
            </th>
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

const Spanning = ({ columns, children }: { columns: number; children: ComponentChildren }) =>
  children ? (
    <tr>
      <td colSpan={columns} class="spanning">
        {children}
      </td>
    </tr>
  ) : null;
