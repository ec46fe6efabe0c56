import { shortenArn } from '../../core/arn.js';
import { line } from '../../core/text/printable-text.js';
import { printResult } from '../../terminal/output.js';
import { callKms, findKey, type KeyOptions, type PlaceOptions } from './key-verbs.js';

interface AliasName {
  /** begins with `alias/` */
  readonly name: string;
}

/** An alias belongs to the account and region of its key. */
export async function addAlias({ name, ...options }: KeyOptions & AliasName): Promise<number> {
  const { arn, id, region, account } = await findKey(options);
  const params = { AliasName: name, TargetKeyId: arn };
  await callKms({ ...options, region, account }, 'CreateAlias', params);
  const key = await findKey({ ...options, key: arn });
  return printResult(options, key, line`${name} now names the key ${id}.`);
}

/** @param options.name may also be the alias's ARN */
export async function removeAlias(options: PlaceOptions & AliasName): Promise<number> {
  const { arn, id, region, account } = await findKey({ ...options, key: options.name });
  const name = shortenArn(options.name);
  await callKms({ ...options, region, account }, 'DeleteAlias', { AliasName: name });
  const key = await findKey({ ...options, key: arn });
  return printResult(options, key, line`Removed ${name}. The key ${id} is unchanged.`);
}
