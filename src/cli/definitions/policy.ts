import { InvalidArgumentError, Option, type Command } from 'commander';
import type { ExplainOptions } from '../kms/policy.js';
import { keyOption, withShared, type Act } from '../shared-options.js';
import { onePair, severalPairs } from '../terminal/option-values.js';

/** `keyspan policy …` */
export function addPolicy(program: Command, act: Act): void {
  const group = withShared(program.command('policy')).description('inspect KMS and S3 permissions');
  withShared(group.command('explain'))
    .description('explain a decision, statement by statement; exit code 1 if it is denied')
    .addOption(
      new Option(
        '--as <who>',
        'the caller: a user, role/NAME, an ARN, or env for the access key in the environment',
      ).conflicts('principal'),
    )
    .option('--principal <arn>', 'the caller by ARN: an account root, a user, a role or a session')
    .requiredOption(
      '--action <name>',
      'the action: Decrypt, kms:Decrypt, ReEncryptFrom, s3:GetObject, …',
      parseAction,
    )
    .option('--resource <url>', 'for an S3 action: s3://BUCKET/KEY, s3://BUCKET or an ARN')
    .addOption(
      keyOption(
        'the key: id, ARN or alias; omit it for actions without a key, such as kms:CreateKey',
      ),
    )
    .option('--key-policy <file>', "decide as if this were the key's policy, without saving it")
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
      const options = command.optsWithGlobals<ExplainOptions>();
      if ((options.as ?? options.principal) === undefined) {
        command.error("error: required option '--principal <arn>' not specified");
      }
      const { explainPolicy } = await import('../kms/policy.js');
      await act(() => explainPolicy(options));
    });
}

function parseAction(text: string): string {
  const [, service = 'kms', name] = /^(?:(kms|s3):)?([a-z]+)$/i.exec(text) ?? [];
  if (name !== undefined) return `${service.toLowerCase()}:${name}`;
  throw new InvalidArgumentError('It must be one action of KMS or S3, such as kms:Decrypt.');
}
