// What `keyspan permissions` says besides the policy, above all what a run cannot show. Pure.
import { parseArn, shortenArn } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { line, printable } from '../../core/text/printable-text.js';
import { UNSTORABLE } from '../../protocol/aws/policy-explanation.js';
import type { ActionCounts } from '../../protocol/keyspan/role-actions.js';
import {
  buildPolicy,
  groupByJson,
  listActions,
  type LearnedPolicy,
  type NamedUse,
} from './learned-policy.js';

type Uses = readonly NamedUse[];

/** A heading with indented lines, or nothing if there are no lines. */
export const section = (heading: string, lines: readonly string[]): string[] =>
  lines.length === 0 ? [] : [heading, ...[...new Set(lines)].map((one) => `  ${printable(one)}`)];

const nameResource = ({ alias, Resource }: NamedUse): string => alias ?? Resource;

export function formatCounts(counts: ActionCounts, uses: Uses): string[] {
  const width = Math.max(0, ...Object.values(counts).map((count) => String(count).length));
  const rows = groupByJson(uses, ({ action }) => action).flatMap((group) => {
    const [{ action }] = group;
    const count = counts[action];
    const marks = [
      group.every(({ viaService }) => viaService?.startsWith('s3.')) && 'called by S3',
      group.every(({ hasSucceeded }) => !hasSucceeded) && 'only in requests that failed',
      group.every(({ source }) => source === 'resource') &&
        "allowed by a grant or by the resource's policy",
    ].filter(Boolean);
    const suffix = marks.length > 0 ? ` (${marks.join('; ')})` : '';
    return count === undefined ? [] : `${String(count).padStart(width)}  ${action}${suffix}`;
  });
  return section('The command used:', rows);
}

/** @param principal what the statements name as their principal */
export function listKeyStatements(uses: Uses, principal: string): string[] {
  const isManaged = ({ alias }: NamedUse): boolean => alias?.startsWith('alias/aws/') === true;
  const onKeys = uses.filter(
    (use) => use.key && !use.key.isNew && !isManaged(use) && use.action !== 'kms:RetireGrant',
  );
  return groupByJson(onKeys, (use) => [use.Resource, use.Condition]).flatMap((group) => {
    const [first] = group;
    const owner = parseArn(first.resource)?.account;
    const name = printable(nameResource(first));
    const heading =
      owner === parseArn(first.holder)?.account
        ? `Unless it leaves the decision to IAM, the key policy of ${name} needs:`
        : `${name} is in the account ${owner}, so it needs a grant, or this in its key policy:`;
    const { Statement } = buildPolicy(
      group.map((use) => ({ ...use, Resource: '*', Condition: undefined })),
    );
    const Principal = { AWS: principal };
    return section(
      heading,
      Statement.map(({ Effect, ...rest }) => JSON.stringify({ Effect, Principal, ...rest })),
    );
  });
}

/** The policies of the roles that the command has assumed, and of other users that it acted as. */
export const listOtherPolicies = (uses: Uses): string[] =>
  groupByJson(
    uses.filter(({ source }) => source !== 'resource'),
    ({ holder }) => holder,
  ).flatMap((group) =>
    section(line`The command also acted as ${shortenArn(group[0].holder)}, which needs:`, [
      JSON.stringify(buildPolicy(group)),
    ]),
  );

/** @param uses those that the policy was built from */
export function reviewPolicy(policy: LearnedPolicy, uses: Uses): string[] {
  const size = JSON.stringify(policy).length;
  const max = LIMITS.iam_managed_policy_max_chars;
  return section('Before you use the policy:', [
    ...uses.flatMap(reviewResource),
    ...uses.flatMap(reviewCharacters),
    ...reviewUncertain(uses),
    ...reviewRelabelling(uses),
    ...suggestContexts(uses),
    ...(size > max
      ? [`Split it. It has ${size} characters, and a managed policy may have ${max}.`]
      : []),
  ]);
}

function reviewResource({ keyBy, Resource, action, hasSucceeded }: NamedUse): string[] {
  if (keyBy === 'id')
    return [`Replace ${shortenArn(Resource)} with your real key, or give the key an alias.`];
  if (keyBy === 'tags')
    return [
      'Check that your real keys have the same tags.',
      'On AWS, a new tag may take five minutes to apply.',
    ];
  if (keyBy === 'nothing')
    return [`${Resource} allows every key. To narrow it, create your keys with a tag.`];
  if (/:s3:::\*/.test(Resource))
    return [`${Resource} allows every bucket. To narrow it, give your buckets a fixed prefix.`];
  if (/:s3:::.+\/.*[^*]$/s.test(Resource))
    return [
      'It names single objects. If production uses other names, replace them with a prefix and *.',
    ];
  if (action === 's3:ListBucket' && !hasSucceeded)
    return ['Keep s3:ListBucket. Without it, a missing object gives 403 instead of 404.'];
  return [];
}

function reviewCharacters({ resource, key, requestTags = [], keyBy }: NamedUse): string[] {
  const tags = keyBy === 'alias' || keyBy === 'id' ? [] : (key?.tags ?? requestTags);
  const names = [resource, ...tags.flatMap((tag) => [tag.key, tag.value])];
  if (!names.some((name) => UNSTORABLE.test(name))) return [];
  return [
    'IAM cannot store the characters above U+00FF in some names. Wildcards stand for them, and a ' +
      'tag whose key has one is left out.',
  ];
}

/** The actions that AWS lists for some request, but that none is sure to need. */
export const listUncertain = (uses: Uses): string[] =>
  listActions(uses).filter((name) => uses.every((use) => use.action !== name || use.isUncertain));

function reviewUncertain(uses: Uses): string[] {
  const actions = listUncertain(uses).join(', ');
  return actions ? [`AWS lists ${actions} for these requests, but may not need them all.`] : [];
}

/** Whoever may give any key an alias or a tag can make that key meet such a condition. */
function reviewRelabelling(uses: Uses): string[] {
  const actions = { alias: /^kms:(?:Create|Update)Alias$/, tags: /^kms:TagResource$/ };
  const onAnyKey = uses.filter(({ keyBy, requestTags }) => keyBy === 'nothing' || requestTags);
  return Object.entries(actions)
    .filter(([label]) => uses.some(({ keyBy }) => keyBy === label))
    .flatMap(([label, pattern]) =>
      listActions(onAnyKey)
        .filter((action) => pattern.test(action))
        .map(
          (action) =>
            `With ${action}, the role can give any key the ${label} that the policy asks for.`,
        ),
    );
}

/** The values are probably test data, so the policy does not require them. */
function suggestContexts(uses: Uses): string[] {
  const direct = uses.filter(({ viaService }) => viaService === undefined);
  const [first, ...others] = direct.filter(({ action }) => /crypt|DataKey/.test(action));
  return (first?.contextKeys ?? [])
    .filter((name) => others.every(({ contextKeys }) => contextKeys?.includes(name)))
    .map(
      (name) =>
        `Every encryption context had the key ${name}. ` +
        `Consider a condition on kms:EncryptionContext:${name}.`,
    );
}

const ONLY_IN_GUIDE =
  'ec2:CreateTags, ec2:DescribeNetworkInterfaceAttribute, ec2:DescribeVpcs and ' +
  'ec2:DetachNetworkInterface';

export function listUnknowns(uses: Uses, { hasUploads }: { hasUploads: boolean }): string[] {
  const actions = listActions(uses.filter(({ isOptional }) => !isOptional));
  const optional = listActions(uses).filter((action) => !actions.includes(action));
  const setUp = actions.filter((action) => /:Create(?:Key|Alias|Bucket|Role|User)$/.test(action));
  return section('What a run cannot show:', [
    'Code that did not run, such as error handling, may need more permissions.',
    ...(hasUploads && !actions.includes('s3:AbortMultipartUpload')
      ? ['If a multipart upload fails, the client may need s3:AbortMultipartUpload.']
      : []),
    ...optional.map((action) => `Without ${action}, S3 leaves TagCount out of its responses.`),
    ...(actions.some((action) => /^cloudhsm:(?:Create|Delete)(?:Cluster|Hsm)$/.test(action))
      ? [`CloudHSM's guide also gives its administrator ${ONLY_IN_GUIDE}.`]
      : []),
    "Set-up that shares the application's client counts too.",
    ...(setUp.length > 0 ? [`If only set-up needs ${setUp.join(', ')}, use a seed instead.`] : []),
  ]);
}
