import { useEffect, useState } from 'preact/hooks';
import { formatCount } from '../state/format.js';

export const PAGE_ROWS = 50;

export interface Paging {
  /** where the current page starts; undefined for the first */
  readonly after: string | undefined;
  readonly cursors: readonly string[];
  readonly setCursors: (cursors: readonly string[]) => void;
}

/** @param view what selects and orders the rows. A change of it starts at the first page. */
export function usePaging(...view: readonly unknown[]): Paging {
  const search = JSON.stringify(view);
  const [state, setState] = useState({ search, cursors: [] as readonly string[] });
  const cursors = state.search === search ? state.cursors : [];
  return {
    after: cursors.at(-1),
    cursors,
    setCursors: (next) => setState({ search, cursors: next }),
  };
}

/** The next page of a list whose cursor is the number of rows to skip. */
export const findNext = (skip: number, total: number): string | undefined =>
  skip + PAGE_ROWS < total ? String(skip + PAGE_ROWS) : undefined;

/** @param props.next where the next page starts; undefined on the last page */
export function Pager({
  paging,
  rows,
  next,
}: {
  paging: Paging;
  rows: number;
  next: string | undefined;
}) {
  const { cursors, setCursors } = paging;
  // the last page can lose its rows while it is shown
  useEffect(() => {
    if (rows === 0 && cursors.length > 0) setCursors([]);
  }, [rows]);
  if (cursors.length === 0 && next === undefined) return null;
  const skipped = cursors.length * PAGE_ROWS;
  return (
    <div class="pager row">
      <span class="muted" role="status">
        Rows {formatCount(skipped + 1)} to {formatCount(skipped + rows)}
      </span>
      <button
        type="button"
        data-repeatable
        aria-disabled={cursors.length === 0}
        onClick={() => setCursors(cursors.slice(0, -1))}
      >
        Previous
      </button>
      <button
        type="button"
        data-repeatable
        aria-disabled={next === undefined}
        onClick={() =>
          next !== undefined && next !== paging.after && setCursors([...cursors, next])
        }
      >
        Next
      </button>
    </div>
  );
}
