import type { ComponentChildren as Children } from 'preact';
import { matchWords, sortRows } from '../../../core/text/list-order.js';
import { formatCount, plural } from '../state/format.js';
import { readOrder } from '../state/list-view.js';
import { params, setParams } from '../state/route.js';
import { TextField } from './fields.js';
import { Empty, Panel } from './layout.js';
import { findNext, PAGE_ROWS, Pager, usePaging } from './pager.js';
import { Table, type TableProps } from './table.js';

interface ListProps<Row> extends Omit<TableProps<Row>, 'label' | 'order'> {
  readonly title: string;
  /** what a row is, in the singular */
  readonly noun: string;
  /** the address holds `<name>.filter` and `<name>.sort` */
  readonly name: string;
  /** the usual order: a column's title, after `-` if descending. By default that of `rows`. */
  readonly sort?: string;
  /** shown if there are no rows at all */
  readonly empty: Children;
  readonly aside?: Children;
  /** what the filter searches besides the columns' values */
  readonly searchText?: (row: Row) => string;
}

/** A panel that filters, sorts and pages a list that the page holds in full. */
export function List<Row>(props: ListProps<Row>) {
  const { title, noun, name, columns, rows, rowKey, below, searchText } = props;
  const filter = params.value[`${name}.filter`] ?? '';
  const order = readOrder(`${name}.sort`, columns, props.sort);
  const paging = usePaging(filter, order.title, order.isDescending);
  const matches = matchWords(filter);
  const readText = (row: Row): string =>
    [...columns.map(({ value }) => value?.(row)), searchText?.(row)]
      .filter((value) => typeof value === 'string')
      .join('\n');
  const found = filter ? rows.filter((row) => matches(readText(row))) : rows;
  const read = order.column?.value;
  const sorted = read ? sortRows(found, read, order.isDescending) : found;
  const start = Number(paging.after ?? 0);
  const shown = sorted.slice(start, start + PAGE_ROWS);
  const aside = (
    <>
      {props.aside}
      <span role="status">
        {filter && `${formatCount(found.length)} of `}
        {plural(rows.length, noun)}
      </span>
      {(rows.length > 1 || filter) && (
        <FilterField name={`${name}.filter`} label={`Filter ${title}`} placeholder="Filter" />
      )}
    </>
  );
  return (
    <Panel title={title} aside={aside} flush>
      {found.length > 0 ? (
        <Table label={title} rows={shown} {...{ columns, rowKey, below, order }} />
      ) : rows.length > 0 ? (
        <Empty title={`No ${noun} matches`}>A row must contain every word of the filter.</Empty>
      ) : (
        props.empty
      )}
      <Pager paging={paging} rows={shown.length} next={findNext(start, sorted.length)} />
    </Panel>
  );
}

/** A search box for the head of a panel. The address holds its text in the parameter `name`. */
export const FilterField = ({
  name,
  ...texts
}: {
  name: string;
  label: string;
  placeholder: string;
}) => (
  <TextField
    type="search"
    isCompact
    value={params.value[name] ?? ''}
    onInput={(text) => setParams({ [name]: text })}
    {...texts}
  />
);
