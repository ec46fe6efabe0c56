import { InvalidArgumentError, type Command } from 'commander';
import { withShared, type Act } from './shared-options.js';
import { onePair, severalPairs } from '../terminal/option-values.js';

interface RequiredExplainOptions {
  readonly principal: string;
  readonly action: string;
}

/** `keyspan policy …` */
export function addPolicy(program: Command, act: Act): void {
  const group = withShared(program.command('policy')).description('inspect KMS permissions');
  withShared(group.command('explain'))
    .description('explain a decision, statement by statement; exit code 1 if it is denied')
    .requiredOption('--principal <arn>', 'the caller: an account root, a user, a role or a session')
    .requiredOption('--action <name>', 'the action: kms:Decrypt, kms:ReEncryptFrom, …', kmsAction)
    .option(
      '--key <id>',
      'the key: id, ARN or alias; omit it for actions without a key, such as kms:CreateKey',
    )
    .option(
      '--context <name=value>',
      "a name-value pair in the request's encryption context; repeatable",
      onePair,
      {},
    )
    .option(
      '--condition <key=value>',
      'the value of a condition key, for example aws:SourceIp=203.0.113.7; repeatable',
      severalPairs,
      {},
    )
    .action(async (_: unknown, command: Command) => {
      const { explainPolicy } = await import('../kms/policy.js');
      await act(() => explainPolicy(command.optsWithGlobals<RequiredExplainOptions>()));
    });
}

function kmsAction(text: string): string {
  if (/^kms:[A-Za-z]+$/.test(text)) return text;
  const [, name = 'Decrypt'] = /^(?:kms:)?([a-z]+)$/i.exec(text) ?? [];
  throw new InvalidArgumentError(`It must be one KMS action with its prefix, such as kms:${name}.`);
}
