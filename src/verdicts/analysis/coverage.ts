// What a check saw, and what it could not see. Pure.
import type { CheckReport } from '../../protocol/keyspan/pkcs11-trace.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import type { RequestReport } from '../../protocol/keyspan/request-check.js';
import { formatFailures } from './evidence.js';
import { count } from './record-text.js';

type Checked = Omit<CheckReport & RequestReport, 'findings' | 'notes'> &
  Pick<RunRecord, 'selection' | 'running'>;

const RUNNING_SHOWN = 8;

function formatCounts(counts: Readonly<Record<string, number>>): string {
  const sorted = Object.entries(counts).sort(([, a], [, b]) => b - a);
  return sorted.map(([name, times]) => `${name} (${times})`).join(', ') || 'none';
}

function describeRunning(names: readonly string[]): string {
  const shown = names.length > RUNNING_SHOWN ? [...names.slice(0, RUNNING_SHOWN), '…'] : names;
  const verb = names.length > 1 ? 'were' : 'was';
  return `later calls of ${shown.join(', ')}, which ${verb} still running`;
}

export function listCoverage(checked: Checked): string[] {
  const { calls, requests, actions, programs, mechanisms, unchecked, running } = checked;
  const { earlierKeys, ambiguousKeys, unknownObjects, unwrappedKeys } = unchecked;
  const ignored = checked.selection?.ignored ?? [];
  const unjudged = [
    ignored.length > 0 && `the calls of ${ignored.join(', ')}, which --program left out`,
    running.length > 0 && describeRunning(running),
    earlierKeys > 0 && `the templates of ${count(earlierKeys, 'key')} from before the run`,
    ambiguousKeys > 0 && `the uses of ${count(ambiguousKeys, 'key')} without a unique label or id`,
    unwrappedKeys > 0 && `the size or curve of ${count(unwrappedKeys, 'unused unwrapped key')}`,
    unknownObjects > 0 && count(unknownObjects, 'unreadable object'),
    calls > 0 && checked.target === 'cloudhsm' && 'the rules of FIPS mode',
    'code that did not run',
  ];
  const ofCalls = [
    `Calls by program: ${formatCounts(programs)}`,
    `Mechanisms: ${formatCounts(mechanisms)}`,
  ];
  return [
    ...(calls > 0 || requests === 0 ? ofCalls : []),
    ...(requests > 0 ? [`AWS requests: ${formatCounts(actions)}`] : []),
    ...formatFailures(checked),
    `Not checked: ${unjudged.filter(Boolean).join('; ')}.`,
  ];
}
