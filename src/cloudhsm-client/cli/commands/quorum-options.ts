import type { Command } from 'commander';
import type { ClusterOptions } from '../context.js';
import {
  deleteTokens,
  generateToken,
  listTokens,
  listValues,
  setValue,
} from './quorum-handlers.js';
import { ADMIN_SERVICES, QUORUM_SERVICES } from '../../../protocol/hsm/user-schemas.js';
import {
  choiceOption,
  clusterCommand,
  group,
  withApproval,
  withAvailabilityCheck,
  type Tree,
} from '../tree.js';

/** `quorum token-sign ...` */
export function addQuorum(program: Command, { context, run, runPublic }: Tree): void {
  const quorum = group(program, 'quorum', 'manage quorum approvals (M of N)');
  const sign = group(quorum, 'token-sign', 'manage tokens and approvals');
  withAvailabilityCheck(clusterCommand(sign, 'generate', 'write a token for others to sign'))
    .addOption(
      choiceOption('--service <service>', 'the service that needs approval', QUORUM_SERVICES),
    )
    .requiredOption('--token <file>', 'output file')
    .option('--filter <filter...>', 'the key, for key-usage and key-management')
    .action((options: Parameters<typeof generateToken>[1]) =>
      run(options, () => generateToken(context, options)),
    );
  clusterCommand(sign, 'list', 'list the tokens').action((options: ClusterOptions) =>
    runPublic(options, () => listTokens(context, options)),
  );
  clusterCommand(
    sign,
    'list-quorum-values',
    'list the number of approvals that each service needs',
  ).action((options: ClusterOptions) => runPublic(options, () => listValues(context, options)));
  withApproval(
    clusterCommand(
      sign,
      'set-quorum-value',
      'set the number of approvals that a service needs (admin)',
    ),
  )
    .addOption(choiceOption('--service <service>', 'the service', ADMIN_SERVICES))
    .requiredOption('--value <number>', 'from 1 (no quorum) to 8')
    .action((options: Parameters<typeof setValue>[1]) =>
      run(options, () => setValue(context, options)),
    );
  clusterCommand(sign, 'delete', 'delete your tokens, or those of all users')
    .addOption(choiceOption('--scope <scope>', 'whose tokens to delete', ['user', 'all']))
    .action((options: Parameters<typeof deleteTokens>[1]) =>
      run(options, () => deleteTokens(context, options)),
    );
}
