import { formatArn } from '../core/arn.js';

/** The VPC endpoint through which a request came. It has at least one of the two ids. */
export interface VpcEndpoint {
  /** aws:SourceVpce */
  readonly id?: string | undefined;
  /** aws:SourceVpc */
  readonly vpc?: string | undefined;
  /** aws:SourceVpcArn */
  readonly vpcArn?: string | undefined;
  /** aws:VpceAccount */
  readonly account?: string | undefined;
}

export interface VpcSettings {
  readonly sourceVpc?: string | undefined;
  readonly sourceVpce?: string | undefined;
  /** the installation's account and region, where the endpoint is taken to be */
  readonly account: string;
  readonly region: string;
}

/** The endpoint through which the settings say that all clients come, if any. */
export function readVpcEndpoint(settings: VpcSettings): VpcEndpoint | undefined {
  const { sourceVpc: vpc, sourceVpce: id, account, region } = settings;
  if (vpc === undefined && id === undefined) return undefined;
  return { id, vpc, vpcArn: vpc && formatArn('ec2', region, account, `vpc/${vpc}`), account };
}

/** The condition keys that only a request through a VPC endpoint has. */
export const isVpcEndpointKey = (key: string): boolean =>
  /^aws:(?:SourceVpc|Vpce|VpcSourceIp)/i.test(key);

/** How a request reached the endpoint, for policy conditions. */
export interface RequestOrigin {
  /** aws:SourceIp */
  readonly sourceIp?: string | undefined;
  /** aws:SecureTransport */
  readonly isSecure?: boolean | undefined;
  /** aws:UserAgent */
  readonly userAgent?: string | undefined;
  /** aws:Referer */
  readonly referer?: string | undefined;
  /**
   * kms:ViaService: the service that calls on behalf of its user, such as
   * s3.us-east-1.amazonaws.com
   */
  readonly viaService?: string | undefined;
  /** aws:SourceArn: the resource on whose behalf that service calls */
  readonly sourceArn?: string | undefined;
  /** a service that calls on behalf of its user does not pass this on */
  readonly vpcEndpoint?: VpcEndpoint | undefined;
  /**
   * whether it comes from a hook or a set-up command, and so shows nothing of the program under
   * test
   */
  readonly isSetUp?: boolean | undefined;
}
