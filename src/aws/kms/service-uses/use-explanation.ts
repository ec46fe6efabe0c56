// Answers whether one of AWS's services can use a key. It changes nothing.
import { describeUnknownKey } from '../../../auth/policies/condition-keys.js';
import type { PolicyDocument } from '../../../auth/policies/policy-document.js';
import { matchesElement } from '../../../auth/policies/statement.js';
import { parsePrincipal } from '../../../auth/principal.js';
import { keyArn, parseArn, rootArn } from '../../../core/arn.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { line } from '../../../core/text/printable-text.js';
import { SERVICE_USES, type ServiceUse } from '../../../protocol/aws/service-uses.js';
import type { UseAnswer, UseQuestion } from '../../../protocol/aws/use-answer.js';
import type { KeyTrouble } from '../../../protocol/keyspan/key-actions.js';
import { findAnyKey } from '../access/explanation.js';
import { listRemarks, parseDraftPolicy } from '../access/policy-remarks.js';
import { getDeclaration } from '../action-table.js';
import { formatManagedPolicy, MANAGED_SERVICES } from '../formats/managed-policies.js';
import { findStateRefusal } from '../keys/key.js';
import type { StoredKey } from '../records/records.js';
import type { KmsCaller, KmsContext } from '../requests/request.js';
import { concludeUse, decideCall } from './call-decision.js';
import { planCalls, type PlannedCall } from './planned-calls.js';
import { findFix } from './use-fixes.js';

const DRAFT_ID = 'KEY-ID';
const usage = (message: string): KeyspanError => new KeyspanError('KeyspanUsage', message);

/** The question's principal, or else the root of the installation's account. */
export interface UseAsker extends KmsCaller {
  /** the installation's */
  readonly account: string;
  readonly diagnose: (key: StoredKey) => Pick<KeyTrouble, 'reason'> | undefined;
}

/**
 * @throws KeyspanError KeyspanUsage; NotFoundException, MalformedPolicyDocumentException
 */
export function explainUse(kms: KmsContext, question: UseQuestion, asking: UseAsker): UseAnswer {
  const { use, actor } = findUse(question);
  for (const name of Object.keys(question.conditions)) {
    const mistake = describeUnknownKey(name);
    if (mistake) throw usage(line`--condition ${name}: ${mistake}.`);
  }
  const key = findKeyOrDraft(kms, question, asking);
  const owner = parsePrincipal(rootArn(key.account));
  const caller = question.principal === undefined ? owner : asking.principal;
  const isDraft = question.key === undefined;
  const planned = planCalls({ ...question, use, actor, caller, region: key.region, isDraft });
  const calls = planned.map((call) => decideCall({ kms, key }, call));
  const keyProblem = findKeyProblem(key, question, asking);
  const conclusion = concludeUse(planned, calls);
  const lacking = Map.groupBy(
    planned.filter((_, at) => calls[at]?.result !== 'allowed'),
    ({ principal }) => principal.arn as string,
  );
  const denied = new Set(calls.flatMap((call) => (call.result === 'denied' ? call.principal : [])));
  const isStranger = !actor && caller.type !== 'Account' && !kms.identities.of(caller).arn;
  const untested = ["the service's own permissions and policies", 'SCPs and RCPs', use.untested];
  return {
    answer: keyProblem ? 'fails' : conclusion,
    key: key.arn,
    keyProblem,
    calls,
    failure: conclusion === 'fails' ? (actor ?? use).failure : undefined,
    fixes: (keyProblem ? [] : [...denied]).map((arn) =>
      findFix({ kms, key }, lacking.get(arn) as [PlannedCall]),
    ),
    outage: key.keyStore && describeOutage(use),
    remarks: [
      ...(question.keyPolicy === undefined ? [] : listRemarks(kms.identities, owner, key.document)),
      ...(isDraft ? [describeDraft(key)] : []),
      ...(isStranger ? [`Keyspan does not have ${caller.arn}, so it has no policies here.`] : []),
      `This speaks only for the key. Not tested: ${untested.filter(Boolean).join('; ')}.`,
    ],
  };
}

function findUse({ use: name, by, principal }: UseQuestion) {
  const use = Object.hasOwn(SERVICE_USES, name) ? SERVICE_USES[name] : undefined;
  if (!use) throw usage(line`There is no use ${name}. --use help lists them.`);
  const actors = new Map(Object.entries(use.by ?? {}));
  const actor = by === undefined ? undefined : actors.get(by);
  const choices = [...actors.keys()].join(', ');
  if (by !== undefined && !actor) {
    throw usage(choices ? `For ${name}, --by takes ${choices}.` : `${name} takes no --by.`);
  }
  if (!actor && principal === undefined && use.calls.some(({ service }) => !service)) {
    const otherwise = choices && `, or a service with --by (${choices})`;
    throw usage(`For ${name}, name the caller with --as${otherwise}.`);
  }
  return { use, actor };
}

function findKeyOrDraft(kms: KmsContext, question: UseQuestion, asking: UseAsker): StoredKey {
  const { key: given, keyPolicy: policy, resource = '' } = question;
  const region =
    question.region ??
    (parseArn(given ?? '')?.region || parseArn(resource)?.region || asking.region);
  const draft = policy === undefined ? undefined : { policy, document: parseDraftPolicy(policy) };
  if (given === undefined) {
    if (!draft) throw usage('Name a key with --key, or a policy file with --key-policy.');
    return buildKey({ ...draft, region, account: findOwner(draft.document, asking.account) });
  }
  try {
    const { key } = findAnyKey(kms, { ...asking, region }, given);
    return draft ? { ...key, ...draft, principalIds: undefined } : key;
  } catch (error) {
    // an AWS managed key is created only when it is first used
    const managed = MANAGED_SERVICES.find(({ name }) => given === `alias/aws/${name}`);
    if (!managed || draft || !isKeyspanError(error, 'NotFoundException')) throw error;
    const place = { region, account: asking.principal.account };
    const text = formatManagedPolicy(managed, place);
    return {
      ...buildKey({ ...place, policy: text, document: parseDraftPolicy(text) }),
      manager: 'AWS',
    };
  }
}

/** A policy belongs to the account that may change it. */
function findOwner({ statements }: PolicyDocument, usual: string): string {
  const admins = statements
    .filter(({ effect }) => effect === 'Allow')
    .filter(({ actions }) => matchesElement(actions, 'kms:putkeypolicy', () => new Map()))
    .flatMap(({ principals }) => [...(principals?.roots ?? []), ...(principals?.arns ?? [])]);
  const roots = admins.filter((arn) => arn.endsWith(':root'));
  const accounts = new Set(
    (roots.length > 0 ? roots : admins).map((arn) => parseArn(arn)?.account),
  );
  if (accounts.has(usual)) return usual;
  const [only = usual] = accounts;
  if (accounts.size <= 1) return only;
  throw usage('Several accounts may change this policy. Add --key, with a key of its owner.');
}

/** Has only the fields that decisions read. */
const buildKey = (given: Pick<StoredKey, 'account' | 'region' | 'policy' | 'document'>) =>
  ({
    ...given,
    id: DRAFT_ID,
    arn: keyArn(given.region, given.account, DRAFT_ID),
    spec: 'SYMMETRIC_DEFAULT',
    usage: 'ENCRYPT_DECRYPT',
    origin: 'AWS_KMS',
    state: 'Enabled',
    multiRegion: false,
  }) as StoredKey;

const describeDraft = ({ account, region }: StoredKey): string =>
  `The policy was taken for that of a new key of ${account} in ${region}. It has no grants, and ` +
  'no IAM policy names its id. Otherwise, add --key.';

function findKeyProblem(key: StoredKey, question: UseQuestion, { diagnose }: UseAsker) {
  const { region = key.region, account = key.account } = parseArn(question.resource ?? '') ?? {};
  if (region !== key.region) return `The key is in ${key.region}. Use a key in ${region}.`;
  if (key.manager === 'AWS' && account !== key.account) {
    return 'An AWS managed key does not work across accounts. Use a key of your own.';
  }
  if (key.spec !== 'SYMMETRIC_DEFAULT') return 'The key is not a symmetric encryption key.';
  if (key.transition === 'Unavailable') return "The key's custom key store is not connected.";
  const refusal = findStateRefusal(key, getDeclaration('Encrypt'));
  return refusal ?? (key.keyStore && diagnose(key)?.reason);
}

const describeOutage = ({ outage }: ServiceUse): string =>
  outage === undefined
    ? 'What an outage of the key store does to this use is not known.'
    : `If the key store has an outage: ${outage} This is inferred from disabled keys.`;
