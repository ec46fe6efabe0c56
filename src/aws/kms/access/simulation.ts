import { aliasArn, rootArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import { deadlineIn } from '../../../core/deadline.js';
import { isKeyspanError } from '../../../core/errors.js';
import { newRequestId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { parsePrincipal } from '../../../auth/principal.js';
import { isKmsAction, type KmsAction } from '../../../protocol/aws/kms.js';
import type { PolicyQuestion } from '../../../protocol/aws/policy-explanation.js';
import { getDeclaration } from '../action-table.js';
import type { AccessDetails } from './access-context.js';
import { SimulationResult, aliasChecks, type KeyAuthorization } from './authorize.js';
import type { FoundKey } from '../keys/key-lookup.js';
import type { KmsCaller, KmsContext, KmsRequest } from '../requests/request.js';

/** A request that the operator wants explained. */
export interface Simulation {
  readonly question: PolicyQuestion;
  readonly caller: KmsCaller;
  /** absent for permissions without a key */
  readonly found: FoundKey | undefined;
  /** the ARN of an alias that is yet to be created, and so has no key */
  readonly newAlias?: string | undefined;
}

/**
 * Returns the permissions that a request would need, in the order they are checked. It runs the
 * action's own code up to the authorization, so that conditions see the values of a real request.
 * Nothing is changed.
 */
export async function simulatedChecks(
  kms: KmsContext,
  inquiry: Simulation,
): Promise<KeyAuthorization[]> {
  const origin = buildOrigin(inquiry);
  const checks = await runToAuthorization(kms, inquiry);
  return checks.map(({ access, resource }) => ({
    access: {
      ...access,
      caller: { ...inquiry.caller, origin },
      details: withConditions(access.details, inquiry.question),
    },
    resource,
  }));
}

async function runToAuthorization(
  kms: KmsContext,
  { question, caller, found, newAlias }: Simulation,
): Promise<readonly KeyAuthorization[]> {
  const action = findAction(question.action);
  if (newAlias !== undefined) return aliasChecks(kms, { caller, action }, newAlias, []);
  if (found && isAliasAction(action)) {
    const { alias, key } = found;
    const arn = alias === undefined ? undefined : aliasArn(key.region, key.account, alias);
    return aliasChecks(kms, { caller, action }, arn, [key]);
  }
  const { run } = getDeclaration(action);
  const simulate = async (keyId: string | undefined): Promise<readonly KeyAuthorization[]> => {
    const request = buildSimulatedRequest({ question, caller, found }, action, keyId);
    const outcome: unknown = await run(kms, request).catch((error: unknown) => error);
    if (outcome instanceof SimulationResult) return outcome.questions;
    assert(outcome instanceof Error, 'an operation authorizes its request before it does anything');
    throw outcome;
  };
  if (found?.alias === undefined) return simulate(found?.key.arn);
  try {
    return await simulate(question.key);
  } catch (error) {
    // for an action that accepts no alias, the key itself is used
    if (isKeyspanError(error, 'NotFoundException')) return simulate(found.key.arn);
    throw error;
  }
}

/** The action that needs a known permission. Only ReEncrypt's two have names of their own. */
export function findAction(permission: string): KmsAction {
  const name = permission.slice('kms:'.length);
  return isKmsAction(name) ? name : 'ReEncrypt';
}

const isAliasAction = (
  action: KmsAction,
): action is 'CreateAlias' | 'UpdateAlias' | 'DeleteAlias' =>
  /^(Create|Update|Delete)Alias$/.test(action);

/**
 * Builds a request with all parameters that actions read before they authorize. It comes from the
 * root of the key's account, so that the key is found. ReEncrypt uses the same key twice.
 */
function buildSimulatedRequest(
  { question, caller, found }: Simulation,
  action: KmsAction,
  keyId: string | undefined,
): KmsRequest {
  const context = new Map(Object.entries(question.encryptionContext));
  const given = (key: string): string | undefined => getConditionValues(question, key)?.[0];
  const isSubset = given('kms:GrantConstraintType') === 'EncryptionContextSubset';
  const { arn } = caller.principal;
  // each action reads only its own parameters
  const params = {
    KeyId: keyId,
    SourceKeyId: keyId,
    DestinationKeyId: keyId,
    EncryptionContext: context,
    SourceEncryptionContext: context,
    DestinationEncryptionContext: context,
    Plaintext: new Uint8Array(),
    NumberOfBytes: 1,
    DryRun: true,
    DryRunModifiers: ['IGNORE_CIPHERTEXT'],
    Tags: [],
    TagKeys: [],
    GranteePrincipal: given('kms:GranteePrincipal') ?? arn,
    RetiringPrincipal:
      given('kms:RetiringPrincipal') ?? (action === 'CreateGrant' ? undefined : arn),
    Operations: getConditionValues(question, 'kms:GrantOperations') ?? ['DescribeKey'],
    Constraints: {
      [isSubset ? 'EncryptionContextSubset' : 'EncryptionContextEquals']: context,
      SourceArn: given('kms:GrantConstraintSourceArn'),
    },
  };
  const principal = found ? parsePrincipal(rootArn(found.key.account)) : caller.principal;
  return {
    action,
    rules: getDeclaration(action),
    params,
    caller: { principal, region: caller.region },
    call: { requestId: newRequestId(), deadline: deadlineIn(LIMITS.request_timeout_ms) },
    resource: undefined,
    simulated: question.action,
  };
}

/** Condition keys for fields that a real grant requires but a policy question may omit. */
const OPTIONAL_IN_QUESTIONS: ReadonlySet<string> = new Set([
  'kms:GrantOperations',
  'kms:GranteePrincipal',
]);

/**
 * The operator's conditions take precedence over computed ones. A condition key for a parameter
 * that only the operator can supply, such as a region, is absent unless supplied.
 */
function withConditions(details: AccessDetails, question: PolicyQuestion): AccessDetails {
  const { keys, grant } = details;
  const isOpen = getConditionValues(question, 'kms:GrantOperations') === undefined;
  const isGiven = ([name, [first]]: readonly [string, readonly string[]]): boolean =>
    first !== undefined && !OPTIONAL_IN_QUESTIONS.has(name);
  return {
    ...details,
    ...(grant && isOpen && { grant: { ...grant, operations: [] } }),
    keys: () => [...[...(keys?.() ?? [])].filter(isGiven), ...Object.entries(question.conditions)],
  };
}

/**
 * Applies the operator's origin conditions to the request itself, because other condition keys
 * depend on the origin.
 */
function buildOrigin({ question, caller }: Simulation): KmsCaller['origin'] {
  const [viaService] = getConditionValues(question, 'kms:ViaService') ?? [
    caller.origin?.viaService,
  ];
  const [sourceArn] = getConditionValues(question, 'aws:SourceArn') ?? [caller.origin?.sourceArn];
  // a service does not pass on the endpoint through which its user came
  const usual = viaService === undefined ? caller.origin?.vpcEndpoint : undefined;
  const [vpc] = getConditionValues(question, 'aws:SourceVpc') ?? [usual?.vpc];
  const [id] = getConditionValues(question, 'aws:SourceVpce') ?? [usual?.id];
  const vpcEndpoint = vpc === undefined && id === undefined ? undefined : { ...usual, vpc, id };
  const isFromService = viaService !== undefined || caller.principal.type === 'Service';
  const isSecure = isFromService || caller.origin?.isSecure;
  return { ...caller.origin, isSecure, viaService, sourceArn, vpcEndpoint };
}

function getConditionValues(
  { conditions }: PolicyQuestion,
  key: string,
): readonly string[] | undefined {
  const wanted = key.toLowerCase();
  return Object.entries(conditions).find(([name]) => name.toLowerCase() === wanted)?.[1];
}
