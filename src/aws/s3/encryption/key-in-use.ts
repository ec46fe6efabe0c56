import { aliasArn, keyArn, shortenArn } from '../../../core/arn.js';
import type { S3Context } from '../context.js';
import { AWS_MANAGED_KEY } from './encryption-headers.js';

/** Stands for the key `aws/s3` until its first use creates it. No policy can name its id yet. */
const FUTURE_KEY_ID = '00000000-0000-0000-0000-000000000000';

/**
 * Returns the ARN of the key that KMS will use for a key's id, alias or ARN, without calling KMS as
 * the caller. An alias that does not exist stays an alias.
 * @param place the caller's account, and the bucket's region
 */
export function findKeyInUse(
  { findAliasTarget }: Pick<S3Context, 'findAliasTarget'>,
  keyId: string,
  { account, region }: { readonly account: string; readonly region: string },
): string {
  const name = shortenArn(keyId);
  const isAlias = name.startsWith('alias/');
  const toArn = isAlias ? aliasArn : keyArn;
  const arn = keyId.startsWith('arn:') ? keyId : toArn(region, account, keyId);
  if (!isAlias) return arn;
  const isOwnManagedKey = arn === aliasArn(region, account, AWS_MANAGED_KEY);
  return findAliasTarget(arn) ?? (isOwnManagedKey ? keyArn(region, account, FUTURE_KEY_ID) : arn);
}
