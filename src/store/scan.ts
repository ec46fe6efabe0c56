import type { Entry, StoreReader } from './store.js';

type Reader = Pick<StoreReader, 'range'>;

/** Reads all entries under a prefix, page by page. */
export async function* scan(store: Reader, prefix: string, from = ''): AsyncGenerator<Entry> {
  for (let after: string | undefined = from; after !== undefined;) {
    const { entries, more } = await store.range(prefix, { after });
    yield* entries;
    after = more ? entries.at(-1)?.key : undefined;
  }
}

/** Like `scan`, but collects the entries. A single `range` returns only the first page. */
export async function readAll(store: Reader, prefix: string): Promise<Entry[]> {
  const entries: Entry[] = [];
  for await (const entry of scan(store, prefix)) entries.push(entry);
  return entries;
}
