// The rules about a log group's KMS key, which CloudWatch Logs must be able to use.
import { applyRule } from '../../auth/enforcement.js';
import { DeniedError, explainDenial } from '../../auth/policies/denials/denial-advice.js';
import { requireDependent } from '../../auth/rules/dependent-permissions.js';
import { parseArn } from '../../core/arn.js';
import type { Call } from '../../core/call.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import type { AwsCaller } from '../endpoint/service.js';
import type { ExaminedKey, LogParts } from './action.js';
import { formatGroupArn } from './log-groups.js';

export interface GroupChange {
  readonly action: string;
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

/**
 * Checks the key that a request gives to a group. A problem is only recorded, unless its rule is
 * enforced.
 * @throws InvalidParameterException, AccessDeniedException
 */
export function checkKey(change: GroupChange, group: string, arn: string): void {
  const { parts, caller, call } = change;
  const groupArn = formatGroupArn(caller, group);
  const key = parts.examineKey(arn, { caller, call, groupArn });
  requireDependent(parts.identities, change, {
    rule: 'log-key-permission',
    checks: key?.callerNeeds ?? [],
    refuse: (check) =>
      new DeniedError('AccessDeniedException', formatDenial(groupArn), explainDenial([check])),
  });
  const problem = findPlaceProblem(arn, key, caller) ?? (key && findKeyProblem(key));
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
  key: ExaminedKey | undefined,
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

function findKeyProblem(key: ExaminedKey): KeyProblem | undefined {
  const problems = [findAccessProblem(key), findSpecProblem(key), findStateProblem(key)];
  const found = problems.filter((problem) => problem !== undefined);
  return found.find(({ kind }) => kind !== 'uncertain') ?? found[0];
}

function findAccessProblem({ answer, calls }: ExaminedKey): KeyProblem | undefined {
  if (answer === 'works') return undefined;
  const logs = calls[0]?.principal;
  if (answer === 'fails') {
    return { kind: 'denied', text: `has a policy that does not let ${logs} use it for this group` };
  }
  const doubtful = calls.flatMap(({ result, action }) => (result === 'allowed' ? [] : action));
  return { kind: 'uncertain', text: `may not allow ${doubtful.join(', ')} to ${logs}` };
}

function findSpecProblem({ spec }: ExaminedKey): KeyProblem | undefined {
  if (spec === 'SYMMETRIC_DEFAULT') return undefined;
  const advice = 'Use a key with the spec SYMMETRIC_DEFAULT.';
  return { kind: 'unusable', text: 'is not a symmetric encryption key', advice };
}

function findStateProblem({ state }: ExaminedKey): KeyProblem | undefined {
  if (state === 'Enabled' || state === 'Updating') return undefined;
  const kind = state === 'Creating' ? 'uncertain' : 'unusable';
  return { kind, text: `is in the state ${state}`, advice: 'Use a key that is enabled.' };
}
