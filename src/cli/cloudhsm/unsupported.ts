import type { Command } from 'commander';
import { usageError } from './context.js';
import { clusterCommand } from './tree.js';

/**
 * Adds a stub for an unsupported CloudHSM command. It accepts any arguments and fails with an
 * explanation.
 */
export function addUnsupported(parent: Command, name: string, why: string): void {
  clusterCommand(parent, name, `not supported: ${why}`)
    .allowUnknownOption()
    .allowExcessArguments()
    .action(() => {
      throw usageError(why);
    });
}
