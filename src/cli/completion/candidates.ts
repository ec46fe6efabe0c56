import type { Command } from 'commander';
import { deadlineIn, within } from '../../core/deadline.js';
import { findHome } from '../../core/system/home.js';
import { callAdmin } from '../admin-client.js';
import { connectToCluster } from '../cluster-client.js';
import { findContinuation, type Candidate } from './command-line.js';

/** Kept short, because the user is waiting after pressing Tab. */
const TIMEOUT_MS = 2_000;
/** the largest page that KMS returns */
const KEYS_MAX = 1_000;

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
  return [...candidates, ...(ids ? await liveIds(ids, home) : [])]
    .filter((one) => one.value.startsWith(typed))
    .filter((one) => typed.startsWith('-') || !one.value.startsWith('-'))
    .map((one) => (option === '' ? one : { ...one, value: `${option}=${one.value}` }));
}

const splitAtEquals = (word: string): string[] =>
  word.startsWith('--') ? word.split(/=([^]*)/, 2) : [word === '=' ? '' : word];

/** Lists an installation's HSM or KMS key ids, or nothing if it is not running. */
async function liveIds(ids: 'hsms' | 'keys', home: string | undefined): Promise<Candidate[]> {
  const asked = ids === 'hsms' ? hsmIds(home) : keyIds(home);
  try {
    return await within(asked, deadlineIn(TIMEOUT_MS), 'the ids');
  } catch {
    return [];
  }
}

async function hsmIds(home: string | undefined): Promise<Candidate[]> {
  const { cluster, clusters } = await callAdmin(findHome(home), 'Status');
  return [...(cluster ? [cluster] : []), ...clusters]
    .flatMap(({ hsms }) => hsms)
    .map(({ id, state, az }) => ({ value: id, description: `${state}, ${az}` }));
}

interface Lists {
  readonly Aliases: readonly { readonly AliasName: string; readonly TargetKeyId?: string }[];
  readonly Keys: readonly { readonly KeyId: string }[];
}

async function keyIds(home: string | undefined): Promise<Candidate[]> {
  const client = await connectToCluster({ ...(home !== undefined && { home }) }, 'keyspan.v1.json');
  try {
    const [aliases, keys] = await Promise.all([
      client.call('ListAliases', { Limit: 100 }),
      client.call('ListKeys', { Limit: KEYS_MAX }),
    ]);
    const { Aliases } = aliases.result as unknown as Lists;
    const { Keys } = keys.result as unknown as Lists;
    return [
      // aliases of AWS managed keys have no target key until they are first used
      ...Aliases.flatMap(({ AliasName: value, TargetKeyId: description }) =>
        description === undefined ? [] : [{ value, description }],
      ),
      ...Keys.map(({ KeyId: value }) => ({ value, description: 'key' })),
    ];
  } finally {
    await client.close();
  }
}
