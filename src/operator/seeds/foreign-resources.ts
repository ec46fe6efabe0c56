// A production policy names its real account and region, which are easy to forget as options.
import { cachedPolicy } from '../../auth/policies/policy-document.js';
import { isAccount, isForeignArn, isRegion } from '../../core/arn.js';
import type { AwsBreach } from '../../protocol/rules/aws-rules.js';
import type { SeededAccounts } from './account-schema.js';
import type { Seed } from './seed-file.js';

export interface AccountRegion {
  readonly account: string;
  readonly region: string;
}

type Holder = SeededAccounts['roles' | 'users'][number];

/** Those of other services match nothing here anyway, and a role in another account is usual. */
const SERVED_ARN = /^arn:[^:]*:(?:kms|cloudhsm|ec2):([^:]*):([^:]*):/;

/** Finds the roles and users whose policies are for another account, region or partition. */
export function findForeignResources(
  { accounts, keys, mode }: Seed,
  own: AccountRegion,
): { readonly place: string; readonly breaches: AwsBreach[] }[] {
  const owners = [own, ...keys];
  const holders = [
    ...accounts.roles.map((holder) => ({ holder, place: `role/${holder.name}` })),
    ...accounts.users.map((holder) => ({ holder, place: `user/${holder.name}` })),
  ].filter(({ holder }) => mode !== 'layer' || hasPolicyFields(holder));
  const known = {
    account: new Set([...owners, ...accounts.roles, ...accounts.users].map((one) => one.account)),
    region: new Set(owners.map(({ region }) => region)),
  };
  return holders.map(({ holder, place }) => {
    const arns = listResources(holder, accounts).map((arn) => SERVED_ARN.exec(arn) ?? []);
    const named = {
      account: arns.map(([, , account = '']) => account).filter(isAccount),
      region: arns.map(([, region = '']) => region).filter(isRegion),
    };
    const foreign = (['account', 'region'] as const).filter(
      (part) => named[part].length > 0 && !named[part].some((one) => known[part].has(one)),
    );
    const breaches = listForeignAttachments(holder);
    if (foreign.length === 0) return { place, breaches };
    const list = foreign.map((part) => `the ${part} ${[...new Set(named[part])].join(' or ')}`);
    const flags = foreign.map((part) => `--${part} ${named[part][0]}`).join(' ');
    const subject = `its policies name only ${list.join(' and ')}`;
    const advice = `Start Keyspan with ${flags}, or these ARNs match nothing, even in a Deny.`;
    return { place, breaches: [...breaches, { rule: 'foreign-resources', subject, advice }] };
  });
}

/** A layer that has none of these leaves the policies as they are, and so their findings too. */
const hasPolicyFields = ({ policies, attached, boundary }: Holder): boolean =>
  (policies ?? attached ?? boundary) !== undefined;

const listForeignAttachments = ({ attached = [], boundary = '' }: Holder): AwsBreach[] =>
  [...attached, boundary]
    .filter(isForeignArn)
    .map((arn) => ({ rule: 'parameter-partition', subject: `${arn} is in another partition` }));

function listResources(holder: Holder, accounts: SeededAccounts): string[] {
  const { account, policies = [], attached = [], boundary } = holder;
  const isUsed = (name: string): boolean =>
    [...attached, boundary].some((arn) => arn?.includes(account) && arn.endsWith(`/${name}`));
  const managed = accounts.policies.filter((one) => one.account === account && isUsed(one.name));
  return [...policies, ...managed]
    .flatMap(({ text }) => cachedPolicy(text, 'identity').statements)
    .flatMap(({ resources }) => resources.texts);
}
