import { InvalidArgumentError, Option } from 'commander';
import { findDetail } from '../../core/errors/released-wording.js';
import { findHome } from '../../home/find-home.js';
import { printable } from '../../core/text/printable-text.js';
import type {
  ExplainedPart,
  ExplainedStatement,
  PolicyExplanation,
} from '../../protocol/aws/policy-explanation.js';
import { callOperator } from '../../installation/operator-client.js';
import { formatDenial } from '../../terminal/denials.js';
import { nameCaller } from '../../installation/caller.js';
import type { Command } from '../command.js';
import { readPolicyFile } from '../files/policy-file.js';
import { keyOption, regionOption } from '../shared-options.js';
import { withHint } from '../../terminal/error-text.js';
import { onePair, severalPairs } from '../../terminal/option-values.js';
import { EXIT, note, print, printJson } from '../../terminal/output.js';
import { suggestAction } from '../kms/action-help.js';
import { chooseRegion, type RegionOptions } from '../kms/key-region.js';

export interface ExplainOptions extends RegionOptions {
  readonly principal?: string;
  readonly action?: string;
  readonly use?: string;
  readonly by?: string;
  readonly source?: string;
  readonly resource?: string;
  readonly key?: string;
  /** a file */
  readonly keyPolicy?: string;
  readonly context?: Readonly<Record<string, string>>;
  readonly condition?: Readonly<Record<string, readonly string[]>>;
}

export function define(program: Command): void {
  const group = program.add('policy', 'inspect KMS and S3 permissions');
  group
    .add('explain', 'explain why policies allow or deny a request; exit code 1 if it is denied')
    .addOption(
      new Option(
        '--as <who>',
        'the caller: a user name, role/NAME or an ARN; ' +
          '"env" uses the access key in the environment',
      ).conflicts('principal'),
    )
    .option('--principal <arn>', 'the caller by ARN, or a service such as sns.amazonaws.com')
    .addOption(
      new Option(
        '--use <name>',
        'ask whether an AWS service can use the key, as in sqs.send; "help" lists the uses',
      ).conflicts(['action', 'context']),
    )
    .option('--by <service>', 'with --use: the service that acts in place of the caller')
    .option('--source <arn>', 'with --by: the rule, alarm, bucket, topic or trail that sends')
    .option(
      '--action <name>',
      'the action: Decrypt, kms:Decrypt, ReEncryptFrom, s3:GetObject, …',
      parseAction,
    )
    .option(
      '--resource <url>',
      'for an S3 action: s3://BUCKET/KEY, s3://BUCKET or an ARN; ' +
        'with --use: the ARN of what the key protects',
    )
    .addOption(
      keyOption(
        'the key: id, ARN or alias; omit it for actions without a key, such as kms:CreateKey',
      ),
    )
    .addOption(regionOption("the request's region; not needed if you give the key's ARN"))
    .option(
      '--key-policy <file>',
      "evaluate this file in place of the key's policy; the key is not changed",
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
    .handle(explainPolicy);
}

function parseAction(text: string): string {
  const [, service = 'kms', name] = /^(?:(kms|s3):)?([a-z]+)$/i.exec(text) ?? [];
  if (name !== undefined) return `${service.toLowerCase()}:${name}`;
  throw new InvalidArgumentError('It must be one action of KMS or S3, such as kms:Decrypt.');
}

/** @returns the exit code: 0 if allowed, 1 if denied */
async function explainPolicy(options: ExplainOptions, command: Command): Promise<number> {
  const { as, principal = as, action, key, context = {}, condition = {} } = options;
  const { use, by, source } = options;
  const { accessKey } = nameCaller(as);
  const common = {
    accessKey,
    resource: options.resource,
    key,
    region: chooseRegion(options),
    keyPolicy: options.keyPolicy === undefined ? undefined : readPolicyFile(options.keyPolicy),
    conditions: condition,
  };
  if (use !== undefined) {
    const { askAboutUse } = await import('./service-use.js');
    return await askAboutUse({ ...common, principal, use, by, source }, options);
  }
  if ((by ?? source) !== undefined) command.error('error: --by and --source need --use');
  if (action === undefined) command.error("error: required option '--action <name>' not specified");
  if (principal === undefined)
    command.error("error: required option '--principal <arn>' not specified");
  const question = { ...common, principal, action, encryptionContext: context };
  const explanation = await callOperator(findHome(options.home), 'PolicyExplain', question).catch(
    (error: unknown) => {
      if (findDetail(error)?.kind !== 'unknown-permission') throw error;
      const isPair = action === 'kms:ReEncrypt';
      throw withHint(
        error,
        isPair ? 'Ask for ReEncryptFrom or ReEncryptTo.' : suggestAction(action),
      );
    },
  );
  if (options.json) printJson(explanation);
  else print(formatExplanation(explanation));
  const { denial, stateRefusal, remarks = [] } = explanation;
  for (const remark of remarks) note(printable(remark));
  if (stateRefusal) note(`Whatever the policies say, KMS refuses it: ${printable(stateRefusal)}`);
  // scripts get this advice with --json
  if (denial && !options.json && process.stdout.isTTY)
    print(['', ...formatDenial(denial)].join('\n'));
  return explanation.allowed ? EXIT.ok : EXIT.failed;
}

/**
 * Formats an explanation: each policy with its statements and the conditions that did not match,
 * then the decision.
 */
export function formatExplanation(explanation: PolicyExplanation): string {
  const { allowed, reason, kms } = explanation;
  const call = kms && `For the data key, S3 calls ${kms.action} on ${printable(kms.resource)}`;
  const behind = kms ? [call, ...formatPolicies(kms)] : [];
  const verdict = `${allowed ? 'ALLOWED' : 'DENIED'}: ${printable(reason)}`;
  return [...formatPolicies(explanation), ...behind, verdict].join('\n\n');
}

function formatPolicies(explanation: PolicyExplanation): string[] {
  const walk = explanation.policies.map(({ type, group, statements }) => {
    const title = group === undefined ? type : `${type} of group ${printable(group)}`;
    return [title, ...statements.flatMap(formatStatement)].join('\n');
  });
  const hasOwn = explanation.policies.some(({ type }) => type === 'identity-based policy');
  const none = hasOwn ? [] : ['identity-based policy\n  none'];
  return [...walk, ...none];
}

function formatStatement(statement: ExplainedStatement): string[] {
  const { number, sid, effect, applies, delegates, parts } = statement;
  const name = sid === null ? '' : ` "${printable(sid)}"`;
  const verdict = delegates
    ? "applies, and delegates to the account's IAM policies"
    : applies
      ? 'applies'
      : 'does not apply';
  const unmet = parts.filter(({ matched }) => !matched).map(formatPart);
  return [`  ${number} ${effect}${name}: ${verdict}`, ...unmet];
}

function formatPart({ part, wanted, given, flaw }: ExplainedPart): string {
  const has = given === null ? 'no such key' : listed(given);
  const why = flaw ? `, but ${printable(flaw)}` : '';
  return `      ${printable(part)}: wanted ${listed(wanted)}; the request has ${has}${why}`;
}

/** Joins values, and quotes those that would be ambiguous. */
const listed = (values: readonly string[]): string =>
  values
    .map((one) => (/^$|^\s|\s$|[,;"]/.test(one) ? JSON.stringify(one) : one))
    .map(printable)
    .join(', ');
