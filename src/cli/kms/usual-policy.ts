// The key policy that AWS's console writes (AWS KMS Developer Guide, "Default key policy").
import type { KeySummary } from '../../protocol/keyspan/key-actions.js';

export type KeyTraits = Pick<KeySummary, 'spec' | 'usage' | 'origin' | 'multiRegion'>;

/** Each is a list of ARNs. */
export interface Membership {
  readonly admins: readonly string[];
  readonly users: readonly string[];
  readonly removed: readonly string[];
}

interface Statement {
  readonly Sid?: string;
  readonly Principal?: { readonly AWS?: string | string[] };
}

const ADMINISTRATION =
  'Create* Describe* Enable* List* Put* Update* Revoke* Disable* Get* Delete* ' +
  'TagResource UntagResource ScheduleKeyDeletion CancelKeyDeletion';

const USES: Readonly<Record<string, string>> = {
  SYMMETRIC_DEFAULT: 'Encrypt Decrypt ReEncrypt* GenerateDataKey* DescribeKey',
  ENCRYPT_DECRYPT: 'Encrypt Decrypt ReEncrypt* DescribeKey GetPublicKey',
  SIGN_VERIFY: 'DescribeKey GetPublicKey Sign Verify',
  GENERATE_VERIFY_MAC: 'DescribeKey GenerateMac VerifyMac',
  KEY_AGREEMENT: 'DescribeKey GetPublicKey DeriveSharedSecret',
  ENCAPSULATE_DECAPSULATE: 'DescribeKey GetPublicKey Encapsulate Decapsulate',
};

const allow = (Sid: string, actions: string): Statement & Record<string, unknown> => ({
  Sid,
  Effect: 'Allow',
  Principal: {},
  Action: actions.split(' ').map((action) => `kms:${action}`),
  Resource: '*',
});

/** The policy of a key that is created without one. */
export const formatRootPolicy = (root: string): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ ...allow('Enable IAM User Permissions', '*'), Principal: { AWS: root } }],
  });

function listStatements(key: KeyTraits, { admins, users }: Membership) {
  const isSymmetric = key.spec === 'SYMMETRIC_DEFAULT';
  const administration = [
    ADMINISTRATION,
    isSymmetric && 'RotateKeyOnDemand',
    key.origin === 'EXTERNAL' && 'ImportKeyMaterial',
    key.multiRegion && 'ReplicateKey UpdatePrimaryRegion',
  ].filter(Boolean);
  const uses = USES[key.spec] ?? USES[key.usage] ?? 'DescribeKey';
  const grants = {
    ...allow('Allow attachment of persistent resources', 'CreateGrant ListGrants RevokeGrant'),
    Condition: { Bool: { 'kms:GrantIsForAWSResource': 'true' } },
  };
  return [
    [allow('Allow access for Key Administrators', administration.join(' ')), admins],
    [allow('Allow use of the key', uses), users],
    // no AWS service uses HMAC keys
    [grants, key.usage === 'GENERATE_VERIFY_MAC' ? [] : users],
  ] as const;
}

/**
 * Changes who is named in the statements for administrators and users, which it knows by their Sid
 * as AWS's console does. All other statements are kept.
 */
export function changeMembers(policy: string, key: KeyTraits, members: Membership): string {
  const parsed = JSON.parse(policy) as { Statement: Statement | Statement[] };
  let statements = [parsed.Statement].flat();
  for (const [fresh, added] of listStatements(key, members)) {
    const found = statements.find(({ Sid }) => Sid === fresh.Sid);
    const before = [found?.Principal?.AWS ?? []].flat();
    const after = [...new Set([...before, ...added])].filter((a) => !members.removed.includes(a));
    if (after.join() === before.join()) continue;
    const Principal = { ...found?.Principal, AWS: after.length > 1 ? after : after[0] };
    const isEmpty = Object.values(Principal).every((value) => value === undefined);
    const changed = isEmpty ? [] : [{ ...(found ?? fresh), Principal } as Statement];
    statements = found
      ? statements.flatMap((one) => (one === found ? changed : one))
      : [...statements, ...changed];
  }
  return JSON.stringify({ ...parsed, Statement: statements }, null, 2);
}
