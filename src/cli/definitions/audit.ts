import type { Command } from 'commander';
import { LIMITS } from '../../core/limits.js';
import type { TailOptions } from '../audit/audit.js';
import { integer } from '../terminal/option-values.js';
import { withShared, type Act } from '../shared-options.js';

export function addAudit(program: Command, act: Act): void {
  const audit = withShared(program.command('audit')).description("the daemon's audit log");
  withShared(audit.command('tail'))
    .description('print the last lines: time, caller, action, resource, result, HSM')
    .option('-f, --follow', 'wait for new lines')
    .option('-n, --lines <n>', 'number of lines', integer(1, LIMITS.audit_tail_max_lines), 20)
    .option('--denied', 'only denials, each with its reason and the statement that would allow it')
    .option('--event <name>', 'only this event: Encrypt, hsm.state, …')
    .option('--key <key>', 'only this key or alias: an ARN, an id, or a part of either')
    .action(async (_: unknown, command: Command) => {
      const { tailAudit } = await import('../audit/audit.js');
      await act(() => tailAudit(command.optsWithGlobals<TailOptions>()));
    });
  withShared(audit.command('verify'))
    .description(
      "check the log's integrity; exit code 1 if a line was altered, removed, moved or cut off",
    )
    .action(async (_: unknown, command: Command) => {
      const { verifyAudit } = await import('../audit/audit.js');
      await act(() => verifyAudit(command.optsWithGlobals()));
    });
}
