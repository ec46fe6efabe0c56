import { isAccessKeyId, isSecretAccessKey } from '../../core/ids.js';
import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

export const ENDPOINT_SETTINGS = {
  // AWS endpoint
  port: {
    type: types.port,
    flag: '--port <port>',
    help: 'port of the AWS endpoint (0 picks a free port); `up` tries 4599 by default',
  },
  /** The access key id of the account's root user, by default `test`. */
  accessKeyId: {
    type: types.matching(isAccessKeyId, '3 to 128 letters and digits'),
    secret: true,
    pairedWith: 'secretAccessKey',
  },
  /** The root user's secret access key, by default `test`. */
  secretAccessKey: {
    type: types.matching(isSecretAccessKey, '1 to 128 visible characters'),
    secret: true,
  },
  /** See [any credentials](docs/guides/aws-endpoint.md#accept-any-credentials). */
  auth: {
    type: types.choice('verify', 'any'),
    default: 'verify',
    flag: '--auth <mode>',
    help: '"verify" accepts only known access keys; "any" treats unknown keys as the root user',
  },
  /**
   * Lets [every user of the machine](docs/reference/deployment.md#other-users-of-the-machine) sign
   * with the secret `test`. The images set it.
   */
  trustLocalUsers: { type: types.boolean, default: false },
  /** See [HTTPS](docs/guides/aws-endpoint.md#connect-over-https). */
  tls: {
    type: types.boolean,
    default: false,
    flag: '--tls',
    help: "make AWS clients use HTTPS and trust Keyspan's CA, for policies that require TLS",
  },
  /**
   * Lets a client claim, in an HTTP header, that its request came [through an AWS
   * service](docs/reference/kms.md#requests-through-a-service). Any caller can forge the header.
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
   * Ignores the region of each request and uses the installation's region, as local-kms does.
   * Applies only if `auth` is `any`.
   */
  singleRegion: { type: types.boolean, default: false },
  /**
   * If `auth` is `any`, an unknown access key id of 12 digits selects the account with that id. Set
   * this to use the installation's account instead.
   */
  singleAccount: { type: types.boolean, default: false },

  /** See [the default](docs/reference/aws-differences.md). */
  enforce: {
    type: types.boolean,
    flag: '--enforce',
    help: "enforce all of AWS's rules, including those about principals that Keyspan lacks",
    negatedHelp: "accept the requests that break AWS's rules, and only report them",
  },
  /** At the end, print how many accepted requests AWS would have refused, if there were any. */
  closingLine: {
    type: types.boolean,
    default: true,
    flag: '--no-closing-line',
    help: 'at the end, do not print how many requests AWS would have refused',
  },
  /**
   * See [Checking programs in
   * containers](docs/guides/verdicts-without-wrapping.md#after-the-container-is-gone).
   */
  reports: {
    type: types.path,
    flag: '--reports <dir>',
    help: 'keep the recorded calls in this folder, as input for keyspan report DIR',
  },
} as const satisfies Record<string, Setting>;
