import { Option } from 'commander';
import { APPLICATION, type ApplicationFault } from '../../core/faults/application-faults.js';
import { describeFault } from '../../core/faults/fault-text.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { PlacedFault } from '../../protocol/keyspan/operator.js';
import { callOperator } from '../../installation/operator-client.js';
import { resolveHsm } from '../../installation/cluster-selection.js';
import type { Command } from '../command.js';
import type { ClusterOptions, SharedOptions } from '../../terminal/global-options.js';
import { clusterOption } from '../shared-options.js';
import { integer } from '../../terminal/option-values.js';
import { EXIT, note, print, printJson, printResult } from '../../terminal/output.js';
import { type FaultSettings, buildFault, refuse } from '../../core/faults/fault-settings.js';

export interface FaultOptions extends ClusterOptions, FaultSettings {}

const EXAMPLE = `
A fault fires once, unless you give --times:
  keyspan fault add --action 'kms:*' --delay 2s --times 1000
  keyspan fault add --action kms:Decrypt --error ThrottlingException --times 5
  keyspan fault add --call C_Sign --error CKR_DEVICE_ERROR --nth 3
  keyspan fault add --action cloudhsm:CreateHsm --error DEGRADED
  keyspan fault clear`;

export function define(program: Command): void {
  const fault = program.add('fault', 'make a call slow or fail').addHelpText('after', EXAMPLE);
  fault
    .add('add', 'inject a fault: a delay, an error, a lost reply or a crash')
    .option('--call <function>', "an application's PKCS #11 call, such as C_Sign")
    .option('--action <action>', "an application's AWS request, such as kms:Decrypt or kms:*")
    .option(
      '--hsm <id>',
      'where to inject the fault: an HSM\'s id or zone, "next" (the next HSM to start) or "daemon"',
    )
    .addOption(clusterOption().conflicts(['call', 'action']))
    .option(
      '--operation <name>',
      'with --hsm: the internal operation to hit, such as `encrypt`; by default any client work',
    )
    .addOption(
      new Option(
        '--when <when>',
        'fire before the operation, or between the operation and its reply',
      )
        .choices(['before', 'after'])
        .default('before'),
    )
    .option('--nth <n>', 'start firing at the n-th matching call', integer(1, 999_999_999), 1)
    .option('--times <n>', 'fire this many times', integer(1, 999_999_999), 1)
    .option(
      '--delay <ms>',
      'delay the operation by this many milliseconds, or by a duration such as 2s',
    )
    .option('--error <code>', 'fail with an error such as CKR_DEVICE_ERROR or ThrottlingException')
    .option('--drop', 'send no reply; for an AWS request (--action), close the connection')
    .option('--crash', 'kill -9 the process')
    .addHelpText('after', EXAMPLE)
    .handle(addFault);
  fault.add('list', 'list the faults, and how often they have fired').handle(listFaults);
  fault
    .add('clear', 'remove one fault, or all')
    .argument(
      '[id]',
      "the fault's number, as fault list shows it; by default all faults",
      integer(1, 999_999_999),
    )
    .option('--hsm <id>', 'if you added the fault with --hsm, give the same value here')
    .addOption(clusterOption())
    .handle(clearFaults);
}

/** Reports an unknown operation before a missing effect. */
async function checkOperation({ hsm, operation }: FaultOptions): Promise<void> {
  if (hsm === undefined || operation === undefined) return;
  const { requireOperation } = await import('../../protocol/fault-names.js');
  requireOperation(hsm, operation);
}

async function addFault(options: FaultOptions): Promise<number> {
  const { cluster } = options;
  await checkOperation(options);
  const { hsm, rule } = await buildFault(options, (name) => resolveHsm(options, name));
  const { id } = await callOperator(findHome(options.home), 'FaultAdd', { cluster, hsm, rule });
  const place = hsm === APPLICATION ? '' : ` to ${hsm}`;
  const added = line`Added fault ${id}${place} for ${rule.operation}.`;
  const repeat = rule.times === 1 ? ' --times N repeats it.' : '';
  return printResult(options, { id }, `${added}\n${line`It ${describeFault(rule)}.`}${repeat}`);
}

function formatFault(fault: PlacedFault | ApplicationFault): string {
  const { id, hsm, operation, seen } = fault;
  const place = hsm === APPLICATION ? '' : ` on ${hsm}`;
  return [
    line`Fault ${id}, for ${operation}${place}`,
    line`  It ${describeFault(fault)}.`,
    line`  Matching calls so far: ${seen}. Times fired: ${fault.fired}.`,
  ].join('\n');
}

async function listFaults(options: SharedOptions): Promise<number> {
  const { faults } = await callOperator(findHome(options.home), 'FaultList');
  if (options.json) printJson(faults);
  else if (faults.length === 0) note('There are no faults.');
  else for (const fault of faults) print(formatFault(fault));
  return EXIT.ok;
}

interface ClearOptions extends ClusterOptions {
  readonly id?: number | undefined;
  readonly hsm?: string;
}

async function clearFault(options: ClearOptions, id: number): Promise<number> {
  const { cluster, hsm: name = APPLICATION } = options;
  const isHsm = ![APPLICATION, 'next', 'daemon'].includes(name);
  const hsm = isHsm ? await resolveHsm(options, name) : name;
  await callOperator(findHome(options.home), 'FaultRemove', { cluster, hsm, id });
  return printResult(options, {}, line`Removed fault ${id}.`);
}

async function clearFaults(options: ClearOptions): Promise<number> {
  if (options.id !== undefined) return await clearFault(options, options.id);
  if ((options.hsm ?? options.cluster) !== undefined)
    refuse("--hsm and --cluster need a fault's number.");
  await callOperator(findHome(options.home), 'FaultClear');
  return printResult(options, {}, 'Removed all faults.');
}
