import { Option, type Command } from 'commander';
import { LIMITS } from '../../core/limits.js';
import type { FaultOptions } from '../simulation/fault.js';
import { integer } from '../terminal/option-values.js';
import { clusterOption, withShared, type Act } from '../shared-options.js';

export function addFaults(program: Command, act: Act): void {
  const fault = withShared(program.command('fault')).description(
    'inject faults (needs `up --faults`)',
  );
  withShared(fault.command('add'))
    .description('make an operation slow, fail, hang, or crash its process')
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
    .action(async (_: unknown, command: Command) => {
      const { addFault } = await import('../simulation/fault.js');
      await act(() => addFault(command.optsWithGlobals<FaultOptions>()));
    });
  withShared(fault.command('list'))
    .description('list pending faults')
    .action(async (_: unknown, command: Command) => {
      const { listFaults } = await import('../simulation/fault.js');
      await act(() => listFaults(command.optsWithGlobals()));
    });
  withShared(fault.command('clear'))
    .description('remove all faults')
    .action(async (_: unknown, command: Command) => {
      const { clearFaults } = await import('../simulation/fault.js');
      await act(() => clearFaults(command.optsWithGlobals()));
    });
}
