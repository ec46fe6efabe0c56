import { parsePairs } from '../state/format.js';
import { formatOptions, sh } from '../../../core/text/shell-words.js';

const prefix = (service: string, names: string): string[] =>
  names.split(' ').map((name) => `${service}:${name}`);

/** Suggestions. The daemon explains any permission of KMS and S3. */
export const ACTIONS = [
  ...prefix(
    'kms',
    'Decrypt Encrypt GenerateDataKey ReEncryptFrom ReEncryptTo Sign Verify GetPublicKey ' +
      'GenerateMac VerifyMac DescribeKey CreateGrant PutKeyPolicy ' +
      'ScheduleKeyDeletion CreateKey ListKeys',
  ),
  ...prefix('s3', 'GetObject PutObject DeleteObject ListBucket PutBucketPolicy CreateBucket'),
];

/** Completes an action as `policy explain` does, and tells which other fields it takes. */
export function readAction(text = '') {
  const [, given = 'kms', name] = /^(?:(kms|s3):)?(.*)$/is.exec(text.trim()) ?? [];
  const isS3 = given.toLowerCase() === 's3';
  const action = isS3 ? `s3:${name || 'GetObject'}` : `kms:${name || 'Decrypt'}`;
  return {
    action,
    takesKey: !isS3 || action === 's3:PutObject',
    takesResource: isS3 && action !== 's3:ListAllMyBuckets',
  };
}

type Fields = Readonly<Record<string, string | undefined>>;

/** KMS is asked in the region that a key's ARN names. */
export const takesRegion = ({ action, key = '' }: Fields): boolean =>
  readAction(action).action.startsWith('s3:') || !key.trim().startsWith('arn:');

/** The parameters of PolicyExplain. */
export interface Question {
  readonly principal: string;
  readonly action: string;
  readonly resource: string | undefined;
  readonly key: string | undefined;
  readonly region: string | undefined;
  readonly encryptionContext: Readonly<Record<string, string>>;
  readonly conditions: Readonly<Record<string, readonly string[]>>;
}

/** Returns undefined until a key or an action is chosen. */
export function readQuestion(fields: Fields, account: string): Question | undefined {
  const [principal, typed, key, resource] = ['principal', 'action', 'key', 'resource'].map(
    (name) => fields[name]?.trim() || undefined,
  );
  if (key === undefined && typed === undefined) return undefined;
  const { action, takesKey, takesResource } = readAction(typed);
  const conditions = new Map<string, string[]>();
  for (const [name, value] of parsePairs(fields['conditions'] ?? '')) {
    conditions.set(name, [...(conditions.get(name) ?? []), value]);
  }
  return {
    principal: principal && principal !== 'root' ? principal : `arn:aws:iam::${account}:root`,
    action,
    resource: takesResource ? resource : undefined,
    key: takesKey ? key : undefined,
    region: (takesRegion(fields) && fields['region']?.trim()) || undefined,
    encryptionContext: takesKey ? Object.fromEntries(parsePairs(fields['context'] ?? '')) : {},
    conditions: Object.fromEntries(conditions),
  };
}

export function formatCommand(question: Question): string {
  const { principal, action, resource, key, region, encryptionContext, conditions } = question;
  const pairs = (option: string, name: string, values: readonly string[]): string[] =>
    values.map((value) => formatOptions({ [option]: `${name}=${value}` }));
  return [
    sh`keyspan policy explain` + formatOptions({ as: principal, action, resource, key, region }),
    ...Object.entries(encryptionContext).flatMap(([name, value]) =>
      pairs('context', name, [value]),
    ),
    ...Object.entries(conditions).flatMap(([name, values]) => pairs('condition', name, values)),
  ].join('');
}
