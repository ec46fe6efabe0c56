// A key's policy, tags and description. Without a new value, each command prints the current one.
import { isAccount, rootArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { locateRefusedCharacter, readPolicyFile } from '../files/policy-file.js';
import { callOperator } from '../../installation/operator-client.js';
import { EXIT, note, printJson, printResult } from '../../terminal/output.js';
import { withHint } from '../../terminal/error-text.js';
import { Turns } from '../turns.js';
import { nameKey } from './key-text.js';
import { changeKey, findKey, type KeyOptions, type PlaceOptions } from './key-verbs.js';
import { changeMembers, type Membership } from './usual-policy.js';

/** Each is a list of user names, `role/NAME`, account ids or ARNs. */
export interface MemberOptions extends PlaceOptions {
  readonly admin?: readonly string[];
  readonly user?: readonly string[];
  readonly remove?: readonly string[];
}

/** Asks the daemon, because only it knows the installation's partition. */
export const findRoot = async ({ home }: MemberOptions, account: string): Promise<string> =>
  (await callOperator(findHome(home), 'PrincipalShow', { name: rootArn(account) })).arn;

/** @returns undefined if the options name nobody */
export async function findMembers(options: MemberOptions): Promise<Membership | undefined> {
  const { admin = [], user = [], remove = [], account } = options;
  if (admin.length + user.length + remove.length === 0) return undefined;
  const findArn = async (name: string): Promise<string> => {
    if (name.startsWith('arn:')) return name;
    if (isAccount(name)) return await findRoot(options, name);
    return (await callOperator(findHome(options.home), 'PrincipalShow', { name, account })).arn;
  };
  const find = (names: readonly string[]): Promise<string[]> => Promise.all(names.map(findArn));
  return { admins: await find(admin), users: await find(user), removed: await find(remove) };
}

type PolicyOptions = KeyOptions & MemberOptions & { readonly file?: string };

export async function editPolicy(options: PolicyOptions): Promise<number> {
  const key = await findKey(options);
  const members = await findMembers({ ...options, account: key.account });
  if (options.file === undefined && !members) {
    printJson(JSON.parse(key.policy));
    return EXIT.ok;
  }
  // before the turn, because the file may be a pipe from another command that needs that turn
  const given = options.file === undefined ? undefined : readPolicyFile(options.file);
  // KMS replaces the whole policy, so a change between the read and the write would be lost
  await using turns = new Turns(options);
  await turns.take('key', key.arn);
  return await replacePolicy({ ...options, key: key.arn }, members, given);
}

async function replacePolicy(
  options: PolicyOptions,
  members: Membership | undefined,
  given: string | undefined,
): Promise<number> {
  const key = await findKey(options);
  const base = given ?? key.policy;
  const Policy = members ? changeMembers(base, key, members) : base;
  for (const arn of members?.removed ?? []) requireRemoved(arn, { before: base, after: Policy });
  const changes = [
    ['administrators added', members?.admins],
    ['users added', members?.users],
    ['removed', members?.removed],
  ] as const;
  const listed = changes.flatMap(([what, arns]) =>
    arns?.length ? `${what}: ${arns.join(', ')}` : [],
  );
  try {
    return await changeKey(options, ['PutKeyPolicy', { PolicyName: 'default', Policy }], () =>
      ['has a new policy', ...listed].join('; '),
    );
  } catch (error) {
    throw withHint(error, locateRefusedCharacter(base));
  }
}

function requireRemoved(arn: string, policy: { before: string; after: string }): void {
  if (!namesArn(policy.before, arn)) {
    throw new KeyspanError('KeyspanRefused', line`The policy does not name ${arn}.`);
  }
  if (namesArn(policy.after, arn)) {
    const message = line`Another statement of the policy also names ${arn}.`;
    throw new KeyspanError('KeyspanRefused', `${message} Give the whole policy as a file.`);
  }
}

/** Whether any string of a policy is exactly this ARN, however its JSON escapes it. */
const namesArn = (policy: string, arn: string): boolean =>
  JSON.stringify(JSON.parse(policy)).includes(JSON.stringify(arn));

export async function tagKey(
  options: KeyOptions & { readonly tags: Readonly<Record<string, string>> },
): Promise<number> {
  const Tags = Object.entries(options.tags).map(([TagKey, TagValue]) => ({ TagKey, TagValue }));
  if (Tags.length > 0) return await changeKey(options, ['TagResource', { Tags }], describeTags);
  const key = await findKey(options);
  const tags = formatTags(key.tags);
  if (tags.length > 0 || options.json) return printResult(options, key.tags, tags.join('\n'));
  note(line`${nameKey(key)} has no tags.`);
  return EXIT.ok;
}

export const untagKey = (options: KeyOptions & { readonly names: string[] }): Promise<number> =>
  changeKey(options, ['UntagResource', { TagKeys: options.names }], describeTags);

const formatTags = (tags: object): string[] =>
  Object.entries(tags).map(([name, value]) => line`${name}=${String(value)}`);

const describeTags = ({ tags }: { readonly tags: object }): string =>
  Object.keys(tags).length > 0 ? `has the tags ${formatTags(tags).join(', ')}` : 'has no tags';

export async function describeKey(
  options: KeyOptions & { readonly text?: string },
): Promise<number> {
  const { text } = options;
  if (text === undefined) {
    const { description } = await findKey(options);
    return printResult(options, { description }, line`${description}`);
  }
  return await changeKey(options, ['UpdateKeyDescription', { Description: text }], () =>
    text === '' ? 'has no description' : `has the description "${text}"`,
  );
}
