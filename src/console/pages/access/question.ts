import { parsePairs } from '../state/format.js';
import { options } from '../state/shell-words.js';

/** Suggestions. The daemon explains any permission of KMS. */
export const ACTIONS = (
  'Decrypt Encrypt GenerateDataKey ReEncryptFrom ReEncryptTo Sign Verify GetPublicKey ' +
  'GenerateMac VerifyMac DescribeKey CreateGrant PutKeyPolicy ' +
  'ScheduleKeyDeletion CreateKey ListKeys'
)
  .split(' ')
  .map((name) => `kms:${name}`);

/** The parameters of PolicyExplain. */
export interface Question {
  readonly principal: string;
  readonly action: string;
  readonly key: string | undefined;
  readonly encryptionContext: Readonly<Record<string, string>>;
  readonly conditions: Readonly<Record<string, readonly string[]>>;
}

/** Returns undefined until a key or an action is chosen. */
export function readQuestion(
  fields: Readonly<Record<string, string | undefined>>,
  account: string,
): Question | undefined {
  const [principal, action, key] = ['principal', 'action', 'key'].map(
    (name) => fields[name]?.trim() || undefined,
  );
  if (key === undefined && action === undefined) return undefined;
  const conditions = new Map<string, string[]>();
  for (const [name, value] of parsePairs(fields['conditions'] ?? '')) {
    conditions.set(name, [...(conditions.get(name) ?? []), value]);
  }
  return {
    principal: principal ?? `arn:aws:iam::${account}:root`,
    action: `kms:${action?.replace(/^kms:/, '') ?? 'Decrypt'}`,
    key,
    encryptionContext: Object.fromEntries(parsePairs(fields['context'] ?? '')),
    conditions: Object.fromEntries(conditions),
  };
}

export function formatCommand({
  principal,
  action,
  key,
  encryptionContext,
  conditions,
}: Question): string {
  const pairs = (option: string, name: string, values: readonly string[]): string[] =>
    values.map((value) => options({ [option]: `${name}=${value}` }));
  return [
    `keyspan policy explain${options({ as: principal, action, key })}`,
    ...Object.entries(encryptionContext).flatMap(([name, value]) =>
      pairs('context', name, [value]),
    ),
    ...Object.entries(conditions).flatMap(([name, values]) => pairs('condition', name, values)),
  ].join('');
}
