import type { Command } from 'commander';
import { deadlineIn, within } from '../../core/deadline.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { findContinuation, type Candidate, type Continuation } from './command-line.js';

/** Kept short, because the user is waiting after pressing Tab. */
const TIMEOUT_MS = 2_000;

type IdKind = NonNullable<Continuation['ids']>;

/**
 * Lists the completions for the last word.
 * @param words the words up to the cursor, without the program name
 */
export async function candidatesFor(
  program: Command,
  words: readonly string[],
): Promise<Candidate[]> {
  const whole = words.at(-1) ?? '';
  const [, option = '', value = whole] = /^(--[\w-]+)=([^]*)$/.exec(whole) ?? [];
  // bash splits `--option=value` and passes `=` as a separate word; other shells do not
  const before = [...words.slice(0, -1), option]
    .flatMap(splitAtEquals)
    .filter((word) => word !== '');
  const { candidates, ids, home } = findContinuation(program, before);
  const typed = value === '=' ? '' : value;
  return [...candidates, ...(ids ? await liveIds(ids, home, typed) : [])]
    .filter((one) => one.value.startsWith(typed))
    .filter((one) => typed.startsWith('-') || !one.value.startsWith('-'))
    .map((one) => (option === '' ? one : { ...one, value: `${option}=${one.value}` }));
}

const splitAtEquals = (word: string): string[] =>
  word.startsWith('--') ? word.split(/=([^]*)/, 2) : [word === '=' ? '' : word];

/** Lists an installation's ids of one kind, or nothing if it is not running. */
async function liveIds(
  kind: IdKind,
  home: string | undefined,
  typed: string,
): Promise<Candidate[]> {
  try {
    return await within(fetchIds(kind, findHome(home), typed), deadlineIn(TIMEOUT_MS), 'the ids');
  } catch {
    return [];
  }
}

async function fetchIds(kind: IdKind, home: Home, typed: string): Promise<Candidate[]> {
  const status = await callOperator(home, 'Status');
  const clusters = listClusters(status);
  if (kind === 'clusters')
    return clusters.map(({ id, state }) => ({ value: id, description: state }));
  if (kind === 'key-stores') {
    return (status.keyStores ?? []).map(({ id, state }) => ({ value: id, description: state }));
  }
  if (kind === 'hsms') {
    const hsms = clusters.flatMap((cluster) => cluster.hsms);
    return hsms.map(({ id, state, az }) => ({ value: id, description: `${state}, ${az}` }));
  }
  const { account, region } = status;
  const { keys } = await callOperator(home, 'KeyList', { account, region, search: typed });
  // `alias/` is left out once the user has begun a name without it
  const shown = (alias: string): string =>
    alias.startsWith(typed) ? alias : alias.slice('alias/'.length);
  return [
    ...keys.flatMap(({ id, aliases }) =>
      aliases.map((alias) => ({ value: shown(alias), description: id })),
    ),
    ...keys.map(({ id }) => ({ value: id, description: 'key' })),
  ];
}
