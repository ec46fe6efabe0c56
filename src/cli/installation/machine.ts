import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator, callLongRunning } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import { reachesStandardOutput, writeOutputFile } from '../../terminal/file-target.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { machineTable } from '../status-text.js';
import { EXIT, note, printJson, printResult } from '../../terminal/output.js';
import { addHome } from '../../terminal/advised-home.js';

export function define(program: Command): void {
  program
    .add('invite', 'print an invitation that lets one machine join within an hour')
    .option('-o, --output <file>', 'write it to a file that only you can read')
    .handle(invite);
  const machine = program.add('machine', 'the machines of an installation in etcd');
  machine
    .add('list', 'list the machines and their zones, and show which machine is the leader')
    .handle(listMachines);
  machine
    .add('remove', 'remove a machine that is down, and its HSMs')
    .argument('<name>', "the machine's name, as machine list shows it")
    .option('--force', 'remove the machine even if it has the only copy of a key; that key is lost')
    .handle(removeMachine);
}

async function invite(options: SharedOptions & { readonly output?: string }): Promise<number> {
  const { output, json } = options;
  const issued = await callLongRunning(findHome(options.home), 'MachineInvite', {});
  const toFile = output !== undefined && !reachesStandardOutput(output);
  if (toFile) writeOutputFile(output, `${issued.invitation}\n`, { isPrivate: true });
  else printResult(options, issued, line`${issued.invitation}`);
  if (!json) {
    note(
      line`This invitation works once, until ${issued.expires}. ` +
        'Keep it secret: it gives access to all keys.\n' +
        'On the new machine, run: keyspan up --store URL --join FILE --shared DIR --advertise HOST',
    );
  } else if (toFile) printJson({ expires: issued.expires });
  return EXIT.ok;
}

async function listMachines(options: SharedOptions): Promise<number> {
  const { machines = [] } = await callOperator(findHome(options.home), 'Status');
  const alone = 'This installation keeps its records in SQLite, so it has only this machine.';
  return printResult(options, { machines }, machines.length > 0 ? machineTable(machines) : alone);
}

async function removeMachine(
  options: SharedOptions & { readonly name: string; readonly force?: boolean },
): Promise<number> {
  const { name, force } = options;
  const removed = await callLongRunning(findHome(options.home), 'MachineRemove', { name, force });
  const advice = force
    ? addHome(
        'Keep its home if `keyspan cluster check` lists lost keys: it may have their only copies.',
      )
    : 'Delete its home.';
  return printResult(options, removed, `Machine ${name} was removed. ${advice}`);
}
