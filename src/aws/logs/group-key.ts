// The rules about a log group's KMS key, which CloudWatch Logs must be able to use.
import { applyRule } from '../../auth/enforcement.js';
import { parseArn } from '../../core/arn.js';
import type { Call } from '../../core/call.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import type { KeyDetails } from '../../protocol/keyspan/key-actions.js';
import type { AwsCaller } from '../endpoint/service.js';
import type { LogParts } from './action.js';
import { getLogsPrincipal, isAllowedToLogs, type KeyUse } from './key-policy.js';
import { formatGroupArn } from './log-groups.js';

export interface GroupChange {
  readonly parts: LogParts;
  readonly caller: AwsCaller;
  readonly call: Call;
}

interface KeyProblem {
  /** `denied` and `unusable` differ in AWS's error */
  readonly kind: 'denied' | 'unusable' | 'uncertain';
  /** the rest of a sentence about the key. Baselines match it, so it has no key id */
  readonly text: string;
  readonly advice?: string;
}

/** AWS's guide asks for these actions and DescribeKey, but does not say which ones Logs tries. */
const CRYPTOGRAPHY = [
  'kms:Encrypt',
  'kms:Decrypt',
  'kms:ReEncryptFrom',
  'kms:ReEncryptTo',
  'kms:GenerateDataKey',
];

/**
 * Checks the key that a request gives to a group. A problem is only recorded, unless its rule is
 * enforced.
 * @throws InvalidParameterException, AccessDeniedException
 */
export function checkKey({ parts, caller, call }: GroupChange, group: string, arn: string): void {
  const groupArn = formatGroupArn(caller, group);
  const key = parts.describeKey(arn);
  const problem =
    findPlaceProblem(arn, key, caller) ??
    (key && findKeyProblem(key, { key, region: caller.region, groupArn }));
  if (!problem) return;
  const { kind, text, advice } = problem;
  const rule = kind === 'uncertain' ? 'log-group-key-access' : 'log-group-key';
  const subject = `the key of the log group ${group} ${text}`;
  const refuse = (reason: string): Error =>
    kind === 'denied'
      ? new ExplainedError('AccessDeniedException', reason, formatDenial(groupArn))
      : new ExplainedError('InvalidParameterException', reason, `The specified KMS key ${text}.`);
  applyRule(
    parts.identities,
    { caller, call },
    { rule, subject, ...(advice && { advice }) },
    refuse,
  );
}

const formatDenial = (groupArn: string): string =>
  `The specified KMS key does not exist or is not allowed to be used with Arn '${groupArn}'`;

function findPlaceProblem(
  arn: string,
  key: KeyDetails | undefined,
  { principal, region }: AwsCaller,
): KeyProblem | undefined {
  const place = parseArn(arn);
  if (place?.region !== region) {
    return { kind: 'denied', text: 'is in another region', advice: `Use a key in ${region}.` };
  }
  if (key) return undefined;
  if (place.account !== principal.account) {
    return { kind: 'uncertain', text: 'is in another account, and Keyspan does not have it' };
  }
  const advice = 'Create the key first, or declare it in a seed.';
  return { kind: 'denied', text: 'does not exist', advice };
}

function findKeyProblem(key: KeyDetails, use: KeyUse): KeyProblem | undefined {
  const problems = [findAccessProblem(key, use), findSpecProblem(key), findStateProblem(key)];
  const found = problems.filter((problem) => problem !== undefined);
  return found.find(({ kind }) => kind !== 'uncertain') ?? found[0];
}

function findAccessProblem(key: KeyDetails, use: KeyUse): KeyProblem | undefined {
  const logs = getLogsPrincipal(use.region);
  const isRuledOut = [...CRYPTOGRAPHY, 'kms:GenerateDataKeyWithoutPlaintext'].every(
    (action) => isAllowedToLogs(use, action) === 'no',
  );
  const mayHaveGrant =
    key.hasMoreGrants || key.grants.some(({ grantee }) => grantee.startsWith('logs.'));
  if (isRuledOut && !mayHaveGrant) {
    return { kind: 'denied', text: `has a policy that does not let ${logs} use it for this group` };
  }
  const doubtful = [...CRYPTOGRAPHY, 'kms:DescribeKey'].filter(
    (action) => isAllowedToLogs(use, action) !== 'yes',
  );
  if (doubtful.length === 0) return undefined;
  return { kind: 'uncertain', text: `may not allow ${doubtful.join(', ')} to ${logs}` };
}

function findSpecProblem({ spec }: KeyDetails): KeyProblem | undefined {
  if (spec === 'SYMMETRIC_DEFAULT') return undefined;
  const advice = 'Use a key with the spec SYMMETRIC_DEFAULT.';
  return { kind: 'unusable', text: 'is not a symmetric encryption key', advice };
}

function findStateProblem({ state }: KeyDetails): KeyProblem | undefined {
  if (state === 'Enabled' || state === 'Updating') return undefined;
  const kind = state === 'Creating' ? 'uncertain' : 'unusable';
  return { kind, text: `is in the state ${state}`, advice: 'Use a key that is enabled.' };
}
