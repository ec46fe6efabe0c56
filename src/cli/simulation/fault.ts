import { Option } from 'commander';
import { KeyspanError } from '../../core/errors.js';
import type { FaultAction, FaultRule } from '../../core/fault-rules.js';
import { LIMITS } from '../../core/limits.js';
import { findHome } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../operator-client.js';
import { resolveHsm } from '../clusters/selection.js';
import type { Command } from '../command.js';
import type { ClusterOptions, SharedOptions } from '../global-options.js';
import { clusterOption } from '../shared-options.js';
import { integer } from '../terminal/option-values.js';
import { EXIT, print, printJson, printResult } from '../terminal/output.js';

/** The operation that a fault affects, and which of the four actions it takes. */
export interface FaultSettings {
  readonly operation: string;
  readonly when: 'before' | 'after';
  readonly nth: number;
  readonly times: number;
  /** milliseconds */
  readonly delay?: number;
  /** a CKR name */
  readonly error?: string;
  readonly drop?: boolean;
  readonly crash?: boolean;
}

export interface FaultOptions extends ClusterOptions, FaultSettings {
  readonly hsm: string;
}

export function define(program: Command): void {
  const fault = program.add('fault', 'inject faults (needs `up --faults`)');
  fault
    .add('add', 'make an operation slow, fail, hang, or crash its process')
    .requiredOption('--hsm <id>', 'hsm-…, a zone, next (the next HSM that starts) or daemon')
    .addOption(clusterOption())
    .option('--operation <name>', 'an operation of the HSM, or a step of the daemon', '*')
    .addOption(
      new Option('--when <when>', 'before the operation, or between the operation and its reply')
        .choices(['before', 'after'])
        .default('before'),
    )
    .option('--nth <n>', 'start triggering at the n-th match', integer(1, 999_999_999), 1)
    .option('--times <n>', 'trigger this many times', integer(1, 999_999_999), 1)
    .option('--delay <ms>', 'delay the operation', integer(1, LIMITS.fault_delay_max_ms))
    .option('--error <ckr>', 'fail with a PKCS #11 error, for example CKR_DEVICE_ERROR')
    .option('--drop', 'never reply')
    .option('--crash', 'kill -9 the process')
    .handle(addFault);
  fault.add('list', 'list pending faults').handle(listFaults);
  fault.add('clear', 'remove all faults').handle(clearFaults);
}

/**
 * Converts the options to a fault action. Exactly one of the four must be given.
 * @throws KeyspanError KeyspanUsage
 */
function parseFaultAction({ delay, error, drop, crash }: FaultSettings): FaultAction {
  const actions: FaultAction[] = [];
  if (delay !== undefined) actions.push({ do: 'delay', ms: delay });
  if (error !== undefined) actions.push({ do: 'error', ckr: error });
  if (drop) actions.push({ do: 'drop' });
  if (crash) actions.push({ do: 'crash' });
  const [action] = actions;
  if (action && actions.length === 1) return action;
  throw new KeyspanError(
    'KeyspanUsage',
    'Give exactly one of --delay, --error, --drop and --crash.',
  );
}

/** @throws the same errors as `parseFaultAction` */
export function buildFaultRule(settings: FaultSettings): FaultRule {
  const { operation, when, nth, times } = settings;
  return { operation, when, nth, times, action: parseFaultAction(settings) };
}

async function addFault(options: FaultOptions): Promise<number> {
  const { cluster, hsm: name, operation } = options;
  const rule = buildFaultRule(options);
  const hsm = name === 'next' || name === 'daemon' ? name : await resolveHsm(options, name);
  const params = { cluster, hsm, rule };
  const { id } = await callOperator(findHome(options.home), 'FaultAdd', params);
  return printResult(options, { id }, line`Added fault ${id} to ${hsm} for ${operation}.`);
}

async function listFaults(options: SharedOptions): Promise<number> {
  const { faults } = await callOperator(findHome(options.home), 'FaultList');
  if (options.json) printJson(faults);
  for (const { id, hsm, operation, when, nth, times, seen, action } of options.json ? [] : faults) {
    const what =
      'ms' in action ? `delay ${action.ms} ms` : 'ckr' in action ? action.ckr : action.do;
    const at = `${when} ${operation} number ${nth}`;
    print(line`${hsm} ${id}: ${what} ${at}, ${times} times, ${seen} seen`);
  }
  return EXIT.ok;
}

async function clearFaults(options: SharedOptions): Promise<number> {
  await callOperator(findHome(options.home), 'FaultClear');
  return printResult(options, {}, 'Removed all faults.');
}
