import { isAccessKeyId, isSecretAccessKey } from '../../core/ids.js';
import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

export const ENDPOINT_SETTINGS = {
  // AWS endpoint
  port: {
    type: types.port,
    flag: '--port <port>',
    help: 'port of the AWS endpoint; 0 is any free port; up uses 4599 by default, if it is free',
  },
  /** The access key id of the account's root user, by default `test`. */
  accessKeyId: {
    type: types.matching(isAccessKeyId, '3 to 128 letters and digits'),
    secret: true,
    pairedWith: 'secretAccessKey',
  },
  /** The secret of that access key, by default `test`. */
  secretAccessKey: {
    type: types.matching(isSecretAccessKey, '1 to 128 visible characters'),
    secret: true,
  },
  /** See [any credentials](docs/guides/aws-endpoint.md#accept-any-credentials). */
  auth: {
    type: types.choice('verify', 'any'),
    default: 'verify',
    flag: '--auth <mode>',
    help: '"verify" accepts only known access keys; "any" treats unknown keys as root (for CI)',
  },
  /** See [HTTPS](docs/guides/aws-endpoint.md#connect-over-https). */
  tls: {
    type: types.boolean,
    default: false,
    flag: '--tls',
    help: 'point AWS clients at the HTTPS endpoint and its CA, for policies that require TLS',
  },
  /**
   * Lets a header say which [AWS service](docs/reference/kms.md#requests-through-a-service) a
   * request came through. Any caller can forge the header.
   */
  trustServiceHeader: { type: types.boolean, default: false },
  /** It sets `aws:SourceVpc`. */
  sourceVpc: {
    type: types.ec2Id('vpc'),
    flag: '--source-vpc <id>',
    help: 'evaluate policies as if every request came through an endpoint in this VPC',
  },
  /** It sets [`aws:SourceVpce`](docs/reference/vpc.md#policies-that-name-an-endpoint). */
  sourceVpce: {
    type: types.ec2Id('vpce'),
    flag: '--source-vpce <id>',
    help: 'evaluate policies as if every request came through this VPC endpoint',
  },
  /**
   * With `auth: any`, treats every request as one for the installation's region, as local-kms does.
   */
  singleRegion: { type: types.boolean, default: false },
  /**
   * With `auth: any`, an unknown access key of twelve digits normally selects the account with that
   * id. This setting turns that off.
   */
  singleAccount: { type: types.boolean, default: false },

  /** See [Differences from AWS](docs/reference/aws-differences.md). */
  enforce: {
    type: types.boolean,
    default: false,
    flag: '--enforce',
    help: 'refuse the AWS requests that AWS would refuse, instead of only reporting them',
  },
  /** See [an example](docs/reference/aws-differences.md). */
  closingLine: {
    type: types.boolean,
    default: true,
    flag: '--no-closing-line',
    help: 'do not say at the end how many requests AWS would refuse',
  },
  /**
   * See [Checking programs in
   * containers](docs/guides/verdicts-without-wrapping.md#after-the-container-is-gone).
   */
  reports: {
    type: types.path,
    flag: '--reports <dir>',
    help: 'keep an up-to-date record of calls in this folder, for keyspan report DIR',
  },
} as const satisfies Record<string, Setting>;
