import { params, setParams } from './route.js';

/** The order of a list, which the address holds as a column's title, after `-` if descending. */
export interface Order {
  /** undefined for the order in which the rows came */
  readonly title: string | undefined;
  readonly isDescending: boolean;
  /** sorts by a column, or reverses the order if it is already sorted by that one */
  readonly sortBy: (title: string) => void;
}

/**
 * @param name the parameter of the address
 * @param usual applies unless the address names a sortable column
 */
export function readOrder<C extends { title: string; value?: unknown; field?: unknown }>(
  name: string,
  columns: readonly C[],
  usual = '',
): Order & { readonly column: C | undefined } {
  const find = (sort: string): C | undefined =>
    columns.find(({ title, value, field }) => (value ?? field) && title === sort.replace(/^-/, ''));
  const given = params.value[name] ?? '';
  const sort = find(given) ? given : usual;
  const column = find(sort);
  const sortBy = (title: string): void => {
    const next = sort === title ? `-${title}` : title;
    setParams({ [name]: next === usual ? undefined : next });
  };
  return { column, title: column?.title, isDescending: sort.startsWith('-'), sortBy };
}
