import { parseArn } from '../arn.js';

/** The settings of a VPC endpoint service that decide whether a key store can use it. */
export interface ServiceSettings {
  readonly acceptanceRequired: boolean;
  readonly privateDns?: { readonly name: string; readonly isVerified: boolean } | undefined;
  /** ARNs, service principals or `*` */
  readonly principals: readonly string[];
}

export type FindService = (
  owner: { readonly account: string; readonly region: string },
  name: string,
) => Promise<ServiceSettings | undefined>;

/** Whether the allowed principals include an account, or any of its users and roles. */
export const allowsAccount = ({ principals }: ServiceSettings, account: string): boolean =>
  principals.some((one) => one === '*' || parseArn(one)?.account === account);
