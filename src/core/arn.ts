import { PARTITIONS } from './aws-partitions.js';

/** The parts of an Amazon Resource Name, `arn:partition:service:region:account:resource`. */
export interface Arn {
  readonly partition: string;
  readonly service: string;
  readonly region: string;
  readonly account: string;
  /** everything after the fifth colon */
  readonly resource: string;
}

const ARN = /^arn:([a-z-]+):([a-z0-9-]+):([a-z0-9-]*):([0-9]{12}|aws)?:(.+)$/;
const ACCOUNT = /^[0-9]{12}$/;
/** The name of an AWS region (KMS API, RegionType). */
export const REGION = /^([a-z]+-){2,3}\d+$/;

/** Parses an ARN; returns `undefined` for anything else. */
export function parseArn(text: string): Arn | undefined {
  const match = ARN.exec(text);
  if (!match) return undefined;
  const [, partition = '', service = '', region = '', account = '', resource = ''] = match;
  return { partition, service, region, account, resource };
}

/** Returns the part after the last slash of an ARN or path: `name` for `arn:…:user/team/name`. */
export const lastPart = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

/** Whether `text` is an AWS account id: twelve digits. */
export const isAccount = (text: string): boolean => ACCOUNT.test(text);
/** Whether `text` has too few or too many digits for an account, which local-kms does not mind. */
export const isFreeAccount = (text: string): boolean => /^\d{1,20}$/.test(text) && !isAccount(text);
export const isRegion = (text: string): boolean => REGION.test(text);

export type AwsPartition = keyof typeof PARTITIONS;
export const AWS_PARTITIONS = Object.keys(PARTITIONS) as AwsPartition[];

/** As in AWS's SDKs, a region that fits no partition is in `aws`. */
export const findAwsPartition = (region: string): AwsPartition =>
  AWS_PARTITIONS.find((name) => PARTITIONS[name].pattern.test(region)) ?? 'aws';

/** An installation is in one AWS partition for life, and a daemon serves one installation. */
let ownAwsPartition: AwsPartition = 'aws';

export const getAwsPartition = (): AwsPartition => ownAwsPartition;

/** A daemon calls this once, before it reads a record that has an ARN. */
export function setAwsPartition(partition: AwsPartition): void {
  ownAwsPartition = partition;
}

/** Moves an ARN that begins with `arn:aws:` to the installation's partition. */
export const localizeArn = (text: string): string =>
  ownAwsPartition === 'aws' ? text : text.replace(/^arn:aws:/, `arn:${ownAwsPartition}:`);

/** Whether an ARN is in another partition than the installation. A wildcard is in all. */
export const isForeignArn = (text: string): boolean =>
  (/^arn:([a-z-]+):/.exec(text)?.[1] ?? ownAwsPartition) !== ownAwsPartition;

/** Formats an ARN in the installation's partition. */
export const formatArn = (
  service: string,
  region: string,
  account: string,
  resource: string,
): string => `arn:${ownAwsPartition}:${service}:${region}:${account}:${resource}`;

/** `arn:aws:iam::ACCOUNT:root` */
export const rootArn = (account: string): string => formatArn('iam', '', account, 'root');
/** `arn:aws:kms:REGION:ACCOUNT:key/ID` */
export const keyArn = (region: string, account: string, id: string): string =>
  formatArn('kms', region, account, `key/${id}`);
/** `arn:aws:kms:REGION:ACCOUNT:alias/NAME`; `name` begins with `alias/` */
export const aliasArn = (region: string, account: string, name: string): string =>
  formatArn('kms', region, account, name);

/** The part of an ARN after the account: `key/1234…`, `user/alice`. */
export const shortenArn = (arn: string): string =>
  arn.startsWith('arn:') ? arn.split(':').slice(5).join(':') : arn;
