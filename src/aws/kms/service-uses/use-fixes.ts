// Finds the narrowest statement or grant that lets a principal make its calls, and tries it out.
import { holds, readCondition } from '../../../auth/policies/condition.js';
import { findPolicyHolder } from '../../../auth/policies/denials/denial-reasons.js';
import { parsePolicy } from '../../../auth/policies/policy-document.js';
import { isServiceLinked, parsePrincipal } from '../../../auth/principal.js';
import type { PolicyCondition, PolicyFix } from '../../../protocol/aws/policy-explanation.js';
import type { UseFix } from '../../../protocol/aws/use-answer.js';
import { AccessContext } from '../access/access-context.js';
import { policiesOn, toAccessRequest } from '../access/authorize.js';
import { buildAccess, decideCall, type KeyScene } from './call-decision.js';
import type { PlannedCall } from './planned-calls.js';
import { OPEN } from './unknown-values.js';

type Calls = readonly [PlannedCall, ...PlannedCall[]];
type Remedy = Pick<UseFix, 'statements' | 'grant'>;

const KEY_POLICY = 'resource-based policy';
const OPERATORS: Readonly<Record<string, string>> = {
  'aws:SourceArn': 'ArnLike',
  // only CreateGrant has this key
  'kms:GrantIsForAWSResource': 'BoolIfExists',
};

/** @param calls the calls of one principal that are not allowed */
export function findFix(scene: KeyScene, calls: Calls): UseFix {
  const [{ principal, grantee }] = calls;
  const hopeless = (remark: string): UseFix => ({
    principal: principal.arn,
    statements: [],
    remarks: [remark],
  });
  if (scene.key.manager === 'AWS') {
    return hopeless('Nobody can change the policy of an AWS managed key. Use a key of your own.');
  }
  for (const remedy of grantee ? [] : listRemedies(scene, calls)) {
    const results = tryRemedy(scene, calls, remedy);
    if (results.includes('denied')) continue;
    const isUnrestricted = remedy.grant ?? !remedy.statements[0]?.statement.Condition;
    const isMissing = isServiceLinked(principal.arn) && !scene.kms.identities.of(principal).arn;
    const remarks = [
      isUnrestricted && 'It is unrestricted: it also allows these actions outside of this use.',
      calls.some(({ neededIf }) => neededIf) && 'It includes calls that are not always needed.',
      results.includes('unknown') && 'With it, a Deny may still apply.',
      isMissing && 'Create the role first. In a new account it is missing, and KMS refuses it.',
    ].filter((remark) => typeof remark === 'string');
    return { principal: principal.arn, ...remedy, remarks };
  }
  return hopeless('No further Allow helps. Look at the policy that the reasons above name.');
}

/** The remedies with the fewest parts come first. */
function listRemedies(scene: KeyScene, calls: Calls): Remedy[] {
  const { key } = scene;
  const [first] = calls;
  const { principal } = first;
  const access = buildAccess(scene, first, { principal, viaService: undefined, side: 'worst' });
  const holder = findPolicyHolder(toAccessRequest(access, key.arn), policiesOn(access));
  const Action = [...new Set(calls.map(({ action }) => `kms:${action}`))];
  const Condition = chooseConditions(scene, calls);
  const allow = { Action, Resource: '*', ...(Condition && { Condition }) };
  const inKeyPolicy = (Principal: { AWS: string } | { Service: string }, rest: typeof allow) => ({
    policy: KEY_POLICY,
    where: `the key policy of ${key.arn}`,
    statement: { Effect: 'Allow', Principal, ...rest } as const,
  });
  if (principal.type === 'Service') {
    return [{ statements: [inKeyPolicy({ Service: holder }, allow)] }];
  }
  const named = inKeyPolicy({ AWS: holder }, allow);
  if (!isServiceLinked(holder)) {
    const own: PolicyFix = {
      policy: 'identity-based policy',
      where: `an identity policy of ${holder}`,
      statement: { Effect: 'Allow', ...allow, Resource: key.arn },
    };
    return [[own], [named], [named, own]].map((statements) => ({ statements }));
  }
  if (principal.account === key.account) return [{ statements: [named] }];
  // a grant can pass on only its own operations, and its creator needs no service
  const passedOn = calls.flatMap(({ action, terms }) => [action, ...(terms?.operations ?? [])]);
  const grant = { KeyId: key.arn, GranteePrincipal: holder, Operations: [...new Set(passedOn)] };
  const toRole = {
    StringEquals: { 'kms:GranteePrincipal': holder },
    'ForAllValues:StringEquals': { 'kms:GrantOperations': grant.Operations },
  };
  const granting = { Action: ['kms:CreateGrant'], Resource: '*', Condition: toRole };
  return [[], [inKeyPolicy({ AWS: principal.root }, granting)]].map((statements) => ({
    statements,
    grant,
  }));
}

/** Keeps each limit that all the calls are sure to meet. */
function chooseConditions(scene: KeyScene, calls: Calls): PolicyCondition | undefined {
  const [{ principal, viaServices, sourceArn, encryptionContext }] = calls;
  const isGranting = calls.some(({ action }) => action === 'CreateGrant');
  const limits = [
    ['kms:ViaService', ...viaServices.filter((via) => via !== undefined)],
    ['kms:GrantIsForAWSResource', isGranting ? 'true' : OPEN],
    ['aws:SourceAccount', principal.account],
    ['aws:SourceArn', sourceArn ?? OPEN],
    ...Array.from(encryptionContext ?? [], ([name, text]) => [
      `kms:EncryptionContext:${name}`,
      text,
    ]),
  ];
  const chosen: Record<string, Record<string, string | string[]>> = {};
  for (const [name = '', first = OPEN, ...others] of limits) {
    const isOpen = first.endsWith(OPEN);
    // the beginning of a value limits nothing unless it has an account
    if (isOpen && !/:\d{12}:/.test(first)) continue;
    const operator = OPERATORS[name] ?? (isOpen ? 'StringLike' : 'StringEquals');
    const value = first.replace(OPEN, '*');
    const condition = readCondition(operator, name, [value, ...others], { variables: true });
    const isMet = (call: PlannedCall): boolean =>
      call.viaServices.every((viaService) => {
        const access = buildAccess(scene, call, { principal, viaService, side: 'worst' });
        return condition && holds(condition, new AccessContext(access), 'Allow');
      });
    if (!calls.every(isMet)) continue;
    (chosen[operator] ??= {})[name] = others.length > 0 ? [value, ...others] : value;
  }
  return Object.keys(chosen).length > 0 ? chosen : undefined;
}

/** Decides the calls again. Someone must also be allowed to create a grant. */
function tryRemedy({ kms, key }: KeyScene, calls: Calls, { statements, grant }: Remedy) {
  const select = (isKeyPolicy: boolean): object[] =>
    statements.flatMap((fix) => ((fix.policy === KEY_POLICY) === isKeyPolicy ? fix.statement : []));
  const saved = JSON.parse(key.policy) as { Statement: object };
  const policy = JSON.stringify({ ...saved, Statement: [saved.Statement, ...select(true)].flat() });
  // saving a policy binds its names to today's principals
  const changed = { policy, document: parsePolicy(policy, 'key'), principalIds: undefined };
  const own = JSON.stringify({ Version: '2012-10-17', Statement: select(false) });
  const scene = {
    kms,
    key: select(true).length > 0 ? { ...key, ...changed } : key,
    added: select(false).length > 0 ? parsePolicy(own, 'identity') : undefined,
  };
  const results = calls.map((call) => decideCall({ ...scene, hasGrant: Boolean(grant) }, call));
  if (grant) results.push(decideCall(scene, planCreation(calls[0], grant)));
  return results.map(({ result }) => result);
}

const planCreation = (call: PlannedCall, grant: NonNullable<Remedy['grant']>): PlannedCall => ({
  ...call,
  action: 'CreateGrant',
  principal: parsePrincipal(call.principal.root),
  viaServices: [undefined],
  encryptionContext: undefined,
  terms: { grantee: grant.GranteePrincipal, operations: [...grant.Operations], constraints: {} },
  isKnown: () => true,
});
