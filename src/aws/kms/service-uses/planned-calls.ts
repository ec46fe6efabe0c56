// Turns a row of the table of uses into calls, with what is known about each.
import { serviceRoleArn, serviceRolePath } from '../../../auth/directory/service-roles.js';
import { parsePrincipal, servicePrincipal, type Principal } from '../../../auth/principal.js';
import { localizeArn, parseArn, rootArn } from '../../../core/arn.js';
import { KeyspanError } from '../../../core/errors.js';
import { line } from '../../../core/text/printable-text.js';
import type { Actor, ServiceCall, ServiceUse } from '../../../protocol/aws/service-uses.js';
import type { UseQuestion } from '../../../protocol/aws/use-answer.js';
import { takesContext } from '../grants/grant-constraints.js';
import type { GrantTerms } from '../records/grant-records.js';
import { OPEN, type Knowledge } from './unknown-values.js';

export interface PlannedCall extends ServiceCall, Knowledge {
  readonly principal: Principal;
  /** the possible values of kms:ViaService */
  readonly viaServices: readonly (string | undefined)[];
  readonly encryptionContext: ReadonlyMap<string, string> | undefined;
  readonly terms: GrantTerms | undefined;
  readonly sourceArn: string | undefined;
  /** the operator's values, which take precedence */
  readonly conditions: UseQuestion['conditions'];
}

export interface UseSetting extends Pick<UseQuestion, 'by' | 'resource' | 'source' | 'conditions'> {
  readonly use: ServiceUse;
  readonly actor?: Actor | undefined;
  readonly caller: Principal;
  readonly region: string;
  /** whether a policy stands in for a key, whose tags and aliases are then not known */
  readonly isDraft?: boolean;
}

const OF_ANY_CALL = [
  /^kms:(?:(?:customermaster)?key|multiregion|encryptionalgorithm|grantisforawsresource)/,
  /^aws:(?:resource(?:account|org)|request|tagkeys|currenttime|epochtime|securetransport)/,
];
const OF_STORED_KEY = /^(?:aws:resourcetag\/|kms:resourcealiases)/;
const OF_CALLER =
  /^(?:aws:(?:principal|userid|username|calledvia|viaawsservice)|kms:(?:via|caller))/;
const OF_SERVICE = /^(?:aws:principal(?:isawsservice|servicename$|org)|kms:viaservice)/;
const OF_SOURCE = /^(?:aws|kms:encryptioncontext:aws:sns):source(?:arn|account|org)/;
const OF_CONTEXT = /^kms:encryptioncontext/;
const OF_GRANT = /^kms:(?:grant|retiring)/;

const CUSTOM_BUS = /:rule\/(?!default\/)[^/]+\/./;

/** @throws KeyspanError KeyspanUsage if `--resource` or `--source` does not fit the use */
export function planCalls(setting: UseSetting): PlannedCall[] {
  const { use, actor, caller, region, by } = setting;
  const place = { partition: caller.partition, region, account: caller.account };
  const resource = readArn('--resource', setting.resource, use.resource, place);
  const account = parseArn(resource ?? '')?.account ?? caller.account;
  const source = readArn('--source', setting.source, actor?.source, place);
  const sourceAccount = source ? parseArn(source)?.account || caller.account : account;
  const name = resource?.slice(resource.indexOf('/') + 1);
  if (setting.resource !== undefined && use.name?.pattern.test(name ?? '') === false) {
    throw new KeyspanError('KeyspanUsage', `--resource must end in ${use.name.example}.`);
  }
  const values = { ...place, account, resource, name, source, sourceAccount };
  return use.calls.map((given) => {
    if (!actor || given.grantee) return planCall(given, setting, values);
    const byService = source && {
      service: `${by}.amazonaws.com`,
      via: [undefined, by, ...use.via],
      neededIf: undefined,
      context: { ...use.context, ...use.sourceContext },
    };
    return planCall({ ...given, ...byService, evidence: actor.evidence }, setting, values);
  });
}

type Values = Readonly<Record<string, string | undefined>>;

const fill = (text: string, values: Values): string =>
  text.replaceAll(/\{(\w+)\}/g, (_, name: string) => values[name] ?? '');

/** @returns the given ARN, or as much of it as is known */
function readArn(option: string, given: string | undefined, form: string | undefined, at: Values) {
  const usual = form && fill(form, at);
  if (given === undefined) return usual;
  if (!usual) throw new KeyspanError('KeyspanUsage', `This use takes no ${option}.`);
  // DescribeLogGroups appends :* to a group's ARN
  const arn = localizeArn(given).replace(/(:log-group:.+):\*$/, '$1');
  const [own, wanted] = [arn, usual].map((text) => parseArn(text));
  const start = wanted?.resource.replace(OPEN, '') ?? '';
  const isPlaced = !own?.region === !wanted?.region && !own?.account === !wanted?.account;
  const isNamed = own?.resource.startsWith(start) && own.resource !== start && !/[*?$…]/.test(arn);
  if (own?.service === wanted?.service && isPlaced && isNamed) return arn;
  const example = usual.replace(OPEN, 'NAME');
  throw new KeyspanError('KeyspanUsage', line`${option} must be an ARN such as ${example}.`);
}

function planCall(call: ServiceCall, setting: UseSetting, values: Values): PlannedCall {
  const { use, actor, conditions, region } = setting;
  const { action, grant, service, grantee } = call;
  const isGrant = action === 'CreateGrant';
  const hasContext = isGrant ? grant !== undefined : takesContext(action);
  const context = call.context ?? (hasContext ? use.context : undefined);
  const pairs = Object.entries(context ?? {}).map(([name, text]): [string, string] => [
    name,
    fill(text, values),
  ]);
  const sourceArn = use.isOwnSource ? values['resource'] : values['source'];
  const isSourceInDoubt = actor?.needsCustomBus && !CUSTOM_BUS.test(sourceArn ?? '');
  const known = [
    ...OF_ANY_CALL,
    !setting.isDraft && OF_STORED_KEY,
    !grantee && (service ? OF_SERVICE : OF_CALLER),
    service && sourceArn && OF_SOURCE,
    (context || action === 'DescribeKey') && OF_CONTEXT,
    (!isGrant || grant) && OF_GRANT,
    (call.isOnSameKey !== undefined || !action.startsWith('ReEncrypt')) && /^kms:reencrypt/,
  ].filter((pattern) => pattern instanceof RegExp);
  const stated = new Map(Object.entries(conditions).map(([key, all]) => [key.toLowerCase(), all]));
  const via = (grantee ? [undefined] : (call.via ?? use.via)).map(
    (name) => name && `${name}.${region}.amazonaws.com`,
  );
  return {
    ...call,
    principal: findPrincipal(call, setting, values),
    viaServices: stated.get('kms:viaservice') ?? via,
    encryptionContext: context && new Map(pairs),
    terms: grant && {
      grantee: fill(grant.grantee, values),
      retiring: fill(grant.retiring, values),
      operations: [...grant.operations],
      constraints: { [grant.constraint]: pairs },
    },
    sourceArn: service && sourceArn,
    conditions,
    isKnown: (key) => {
      if (stated.has(key)) return true;
      if (isSourceInDoubt && key === 'kms:encryptioncontextkeys') return false;
      return known.some((pattern) => pattern.test(key));
    },
    mayBeAbsent: (key) => Boolean(isSourceInDoubt) && !stated.has(key) && OF_SOURCE.test(key),
    findOption: (value) => {
      if (value === values['source']) return '--source';
      const isName = value === values['name'] && Object.values(context ?? {}).includes('{name}');
      return value === values['resource'] || isName ? '--resource' : undefined;
    },
  };
}

function findPrincipal(call: ServiceCall, { by, caller }: UseSetting, values: Values): Principal {
  const { sourceAccount = caller.account } = values;
  const name = fill(call.grantee ?? call.service ?? '', values);
  if (name.startsWith('arn:')) {
    const root = parsePrincipal(rootArn(caller.account));
    return { ...root, type: 'AssumedRole', arn: name as Principal['arn'], names: [name] };
  }
  if (name !== '') return servicePrincipal(name, sourceAccount);
  const service = `${by}.amazonaws.com`;
  // the caller may be the service's role with a suffix
  if (by === undefined || caller.arn.includes(serviceRolePath(service))) return caller;
  return parsePrincipal(serviceRoleArn(caller.account, service));
}
