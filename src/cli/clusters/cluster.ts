import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { findHome } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import type { ClusterCheck, DiscardedCopies } from '../../protocol/keyspan/check-actions.js';
import { callOperator } from '../operator-client.js';
import type { Command } from '../command.js';
import type { ClusterOptions } from '../global-options.js';
import { clusterOption } from '../shared-options.js';
import { EXIT, print, printJson, table, printResult } from '../terminal/output.js';
import { advise, nameLostKey } from './check-advice.js';
import { printClusters } from './cluster-list.js';

export function define(program: Command): void {
  const cluster = program.add('cluster', 'the cluster as a whole');
  cluster.add('list', 'list the clusters, with their states and active HSMs').handle(printClusters);
  cluster
    .add(
      'check',
      'list keys that HSMs lack or should not have; exit code 1 if anything needs repair',
    )
    .option('--repair', 'repair first')
    .addOption(clusterOption())
    .handle(checkCluster);
  cluster
    .add('discard-unknown', 'destroy copies of keys that are not in the ledger')
    .argument('[key...]', 'ids from cluster check')
    .option('--all', 'all unknown copies')
    .addOption(clusterOption())
    .handle(discardUnknown);
  cluster
    .add('discard-lost', 'give up the keys, objects and tokens that no HSM has')
    .addOption(clusterOption())
    .handle(discardLost);
}

/** Shows which keys each HSM has or is missing. The exit code is 1 if anything needs repair. */
async function checkCluster(
  options: ClusterOptions & { readonly repair?: boolean },
): Promise<number> {
  const params = { cluster: options.cluster, repair: options.repair ?? false };
  const timeoutMs = LIMITS.join_timeout_ms;
  const check = await callOperator(findHome(options.home), 'ClusterCheck', params, timeoutMs);
  // `buried` and `scarce` are the older names, which scripts may still read
  if (options.json) printJson({ ...check, destroyed: check.buried, underReplicated: check.scarce });
  else print(checkText(check, options.cluster));
  return check.clean ? EXIT.ok : EXIT.failed;
}

/** Destroys copies of keys that are not in the ledger. */
async function discardUnknown(
  options: ClusterOptions & { readonly key: readonly string[]; readonly all?: boolean },
): Promise<number> {
  const { key: keys, all = false } = options;
  if (all === keys.length > 0) {
    throw new KeyspanError('KeyspanUsage', 'give either keys or --all');
  }
  const params = { cluster: options.cluster, ...(!all && { keys }) };
  const timeoutMs = LIMITS.join_timeout_ms;
  const home = findHome(options.home);
  const outcome = await callOperator(home, 'ClusterDiscardUnknown', params, timeoutMs);
  return printResult(options, outcome, discardedText(outcome));
}

async function discardLost(options: ClusterOptions): Promise<number> {
  const params = { cluster: options.cluster };
  const home = findHome(options.home);
  const outcome = await callOperator(home, 'ClusterDiscardLost', params, LIMITS.join_timeout_ms);
  const lines = outcome.discarded.map((one) => `discarded ${nameLostKey(one)}`);
  return printResult(options, outcome, lines.join('\n') || 'Nothing was discarded.');
}

function discardedText({ discarded, unasked }: DiscardedCopies): string {
  const lines = discarded.map(({ hsm, key }) => line`destroyed ${key} on ${hsm}`);
  if (lines.length === 0) lines.push('No active HSM has an unknown copy.');
  lines.push(...unasked.map((hsm) => line`skipped ${hsm}, which is not active`));
  return lines.join('\n');
}

const COLUMNS = [
  'HSM',
  'STATE',
  'HELD',
  'MISSING',
  'DAMAGED',
  'SUPERSEDED',
  'AHEAD',
  'CONFLICTING',
  'UNKNOWN',
  'TO GO',
];

function checkText(check: ClusterCheck, cluster: string | undefined): string {
  const rows = check.hsms.map((hsm) => {
    const counts = [
      hsm.held,
      hsm.missing,
      hsm.damaged,
      hsm.superseded,
      hsm.ahead,
      hsm.conflicting,
      hsm.unknown,
      hsm.toDiscard,
    ];
    return [hsm.id, hsm.state, ...counts.map((count) => (hsm.answered ? String(count) : '?'))];
  });
  const { live, intents, buried, scarce, lost, clean } = check;
  return [
    table(COLUMNS, rows),
    '',
    `${live} live keys, ${scarce} on too few HSMs, ${lost} on no HSM that responded`,
    `${intents} keys being created, ${buried} destroyed keys still in the ledger`,
    ...check.hsms.flatMap((hsm) =>
      hsm.unknownKeys.map((key) => line`unknown on ${hsm.id}: ${key}`),
    ),
    ...check.hsms.flatMap(({ id, tokenDamage = [] }) =>
      tokenDamage.map((damage) => line`damage on ${id}: ${damage}`),
    ),
    ...(clean ? ['All HSMs match the ledger.'] : advise(check, cluster)),
  ].join('\n');
}
