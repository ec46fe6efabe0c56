// What the audit record of a denial needs, so that `policy explain` can repeat the decision.
import type { DeniedPermission } from '../../../protocol/aws/policy-explanation.js';
import type { AccessRequest, Policies } from '../evaluate.js';

/** How the request reached the resource. A question about a permission cannot work that out. */
const ROUTE_KEYS = ['kms:RequestAlias', 'kms:ReEncryptOnSameKey', 'kms:ViaService'];

/**
 * The beginnings of the condition keys whose values come from a request or its connection.
 * `aws:Referer` and `aws:UserAgent` are left out, because some policies use them as passwords.
 */
const REQUEST_KEYS = [
  'kms:',
  's3:',
  'aws:tagkeys',
  'aws:requesttag/',
  'aws:source',
  'aws:vpcsourceip',
  'aws:securetransport',
  'aws:currenttime',
  'aws:epochtime',
  'aws:tokenissuetime',
  'aws:multifactorauthpresent',
];

/** The record has the encryption context elsewhere, and a question looks up the others. */
const KNOWN_KEYS = [
  'kms:encryptioncontext',
  'kms:resourcealiases',
  'kms:calleraccount',
  's3:existingobjecttag/',
];

const isFromRequest = (key: string): boolean =>
  REQUEST_KEYS.some((start) => key.startsWith(start)) &&
  !KNOWN_KEYS.some((start) => key.startsWith(start));

function listTestedKeys({ resource, identity, boundary, session = [] }: Policies): string[] {
  return [resource?.document, ...identity, boundary, ...session]
    .flatMap((document) => document?.statements ?? [])
    .flatMap(({ conditions }) => conditions)
    .filter(({ key }) => isFromRequest(key))
    .map(({ name }) => name);
}

export function describePermission(request: AccessRequest, policies: Policies): DeniedPermission {
  const { action, resource } = request;
  const context = request.context();
  const names = [...listTestedKeys(policies), ...ROUTE_KEYS];
  // policies may spell a condition key in different cases
  const spellings = new Map(names.map((name) => [name.toLowerCase(), name]));
  const conditions = [...spellings].flatMap(([key, name]) => {
    const values = context.get(key);
    return values?.length ? [[name, values] as const] : [];
  });
  return { action, resource, conditions: Object.fromEntries(conditions) };
}
