// How `keyspan key create` and the console create a key together with its aliases.
import { KeyspanError, rewordError } from '../../core/errors.js';
import type { CallKms, KmsJsonParams } from './kms-json.js';

export const ALIAS_RULE = 'up to 250 letters, digits, /, _ and -, and must not begin with aws/';

/** Reads a name with or without `alias/`. Returns undefined if it breaks `ALIAS_RULE`. */
export function toAliasName(text: string): string | undefined {
  const name = text.replace(/^alias\//, '');
  return /^(?!aws\/)[\w/-]{1,250}$/.test(name) ? `alias/${name}` : undefined;
}

/** Both act in the account and region of the new key. */
export interface KeyCreator {
  readonly callKms: CallKms;
  /** rejects with the code NotFoundException if the alias is free */
  readonly findKey: (alias: string) => Promise<{ readonly arn: string } | undefined>;
}

/**
 * Checks the aliases first, because KMS cannot delete a key at once if its alias fails.
 * @returns the key's ARN
 */
export async function createNamedKey(
  { callKms, findKey }: KeyCreator,
  params: KmsJsonParams<'CreateKey'>,
  aliases: readonly string[],
): Promise<string> {
  await requireFreeAliases(findKey, aliases);
  const created = await callKms('CreateKey', params);
  const arn = created.KeyMetadata.Arn;
  for (const [at, alias] of aliases.entries()) {
    await callKms('CreateAlias', { AliasName: alias, TargetKeyId: arn }).catch(
      async (error: Error & { code?: unknown }) => {
        const isTaken = error.code === 'AlreadyExistsException';
        if (isTaken && (await withdrawKey(callKms, arn, aliases.slice(0, at)))) {
          const message = `${alias} is taken, so the new key ${arn} is scheduled for deletion.`;
          throw new KeyspanError('AlreadyExistsException', message);
        }
        const outcome = `${arn} was created, but without ${alias}`;
        throw rewordError(error, (message) => `${outcome}: ${message}`);
      },
    );
  }
  return arn;
}

/** @throws KeyspanError AlreadyExistsException */
export async function requireFreeAliases(
  findKey: KeyCreator['findKey'],
  aliases: readonly string[],
): Promise<void> {
  for (const alias of aliases) {
    const used = await findKey(alias).catch((error: { code?: unknown }) => {
      if (error.code !== 'NotFoundException') throw error;
    });
    if (!used) continue;
    throw new KeyspanError('AlreadyExistsException', `${alias} already names ${used.arn}.`);
  }
}

/** Undoes a creation as far as KMS can. Returns false if the caller may not. */
export async function withdrawKey(
  callKms: CallKms,
  arn: string,
  aliases: readonly string[],
): Promise<boolean> {
  try {
    for (const AliasName of aliases) await callKms('DeleteAlias', { AliasName });
    await callKms('ScheduleKeyDeletion', { KeyId: arn, PendingWindowInDays: 7 });
    return true;
  } catch {
    return false;
  }
}

export const INVALID_TAG_CHARACTER = /[^\p{L}\p{Z}\p{N}_.:/=+@-]/u;
export const TAG_CHARACTERS = 'letters, digits, spaces and _ . : / = + - @';
