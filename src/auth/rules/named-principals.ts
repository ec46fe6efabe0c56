// The rules about the principals that a new policy or grant names.
import { isAccount, isForeignArn, lastPart, rootArn, shortenArn } from '../../core/arn.js';
import { isSeedPath } from '../../core/ids.js';
import { isEnabledRegion, isKnownRegion } from '../../protocol/aws/regions.js';
import type { AwsBreach } from '../../protocol/rules/aws-rules.js';
import type { Identities } from '../policies/identities.js';
import type { PrincipalIds } from '../policies/principal-ids.js';
import { readPrincipal, type Principal } from '../principal.js';
import { applyRule, type RuledRequest } from '../enforcement.js';
import { adviseOnPartition } from './partitions.js';
import { describeDeleted } from './recreated-principals.js';
import { readServicePrincipal } from './service-principals.js';

const RULE_BY_PLACE = {
  'key policy': 'key-policy-principal',
  grant: 'grant-principal',
  'grant filter': 'grant-principal',
  'trust policy': 'trust-policy-principal',
  'bucket policy': 'bucket-policy-principal',
} as const;

interface NamedPrincipals {
  readonly place: keyof typeof RULE_BY_PLACE;
  /** as in `PrincipalMatch.texts` */
  readonly names: readonly string[];
  /** those of the key policy that is being replaced */
  readonly formerIds?: PrincipalIds | undefined;
  /** creates AWS's error */
  readonly refuse: (reason: string, name: string) => Error;
}

/** @throws the error of `named.refuse`, if an enforced rule is broken */
export function checkPrincipals(
  identities: Identities,
  request: RuledRequest,
  named: NamedPrincipals,
): void {
  for (const name of named.names) {
    const breach = judge(identities, request.caller.principal, named, name);
    if (breach) applyRule(identities, request, breach, (reason) => named.refuse(reason, name));
  }
}

const SERVICE = 'Service ';

/** Subjects leave out the account, so that baselines match when each test has its own. */
function judge(
  identities: Identities,
  caller: Principal,
  { place, formerIds }: NamedPrincipals,
  name: string,
): AwsBreach | undefined {
  const naming = (what: string): string => `a ${place} names ${what}`;
  if (name.startsWith(SERVICE)) return judgeService(name.slice(SERVICE.length), naming);
  if (isForeignArn(name)) {
    const subject = naming(`${name}, in another partition`);
    return { rule: 'principal-partition', subject, advice: adviseOnPartition() };
  }
  const principal = readPrincipal(isAccount(name) ? rootArn(name) : name);
  if (!principal || identities.of(principal).arn !== undefined) return undefined;
  if (formerIds?.some(([arn]) => arn === name)) return describeDeleted(name);
  if (principal.account !== caller.account && !identities.hasPrincipals?.(principal.account)) {
    return { rule: 'other-account', subject: naming(name) };
  }
  if (principal.type === 'Account') return undefined;
  const subject = naming(`the missing ${shortenArn(name)}`);
  const namesake = identities.findNamesake?.(principal);
  const advice = namesake ? `Use the exact path and name: ${namesake}` : adviseDeclaring(principal);
  return { rule: RULE_BY_PLACE[place], subject, advice };
}

function judgeService(service: string, naming: (what: string) => string): AwsBreach | undefined {
  const { isKnown, region } = readServicePrincipal(service);
  if (!isKnown) {
    return { rule: 'service-principal', subject: naming(`the unknown service ${service}`) };
  }
  if (region === undefined || isEnabledRegion(region)) return undefined;
  const problem = isKnownRegion(region) ? 'needs an opt-in' : 'is unknown';
  return { rule: 'service-region', subject: naming(`${service}, whose region ${problem}`) };
}

function adviseDeclaring({ type, account, arn, names }: Principal): string {
  const resource = shortenArn(names.at(-1) ?? arn);
  const path = resource.slice(resource.indexOf('/'), resource.lastIndexOf('/') + 1);
  if (!isSeedPath(path)) return `Check the path of ${resource}, and create it first.`;
  const name = `name: ${JSON.stringify(lastPart(resource))}`;
  const fields = path === '/' ? name : `${name}, path: ${JSON.stringify(path)}`;
  const entry = `${type === 'User' ? 'users' : 'roles'}: [{ ${fields} }]`;
  return (
    `Check that ${resource} is spelled correctly, and create it first. ` +
    'If it already exists on AWS, add this to a YAML file for --seed: ' +
    `accounts: { "${account}": { ${entry} } }`
  );
}
