import type { CredentialSource, Credentials } from '../client/client.js';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/home-paths.js';
import type { OperatorAccessKey } from '../protocol/aws/policy-explanation.js';
import { callOperator } from './operator-client.js';
import type { ClusterOptions } from '../terminal/global-options.js';

/** Options of commands that act as a principal. The default is the account's root. */
export interface CallerOptions extends ClusterOptions {
  /** a user's name, `role/NAME`, an ARN, or `env` */
  readonly as?: string;
}

/** The `--as` value that selects the access key in the environment. */
export const ENVIRONMENT = 'env';

/**
 * Returns the credentials of the caller named by `--as`. A long-running command can use the source
 * to refresh them.
 * @throws KeyspanError KeyspanUsage if the environment has no credentials
 */
export function getCredentialSource(home: Home, as: string): CredentialSource {
  if (as === ENVIRONMENT) return environmentCredentials('--as env');
  return () => callOperator(home, 'IssueCredentials', { principal: as });
}

/**
 * Names the caller of `--as` in a request to the daemon.
 * @throws the same error as `getCredentialSource`
 */
export function nameCaller(as: string | undefined): {
  as?: string | undefined;
  accessKey?: OperatorAccessKey;
} {
  if (as !== ENVIRONMENT) return { as };
  const { accessKeyId, sessionToken } = environmentCredentials('--as env');
  return { as, accessKey: { accessKeyId, sessionToken } };
}

/** @throws KeyspanError KeyspanUsage, which names the option that asked for them */
export function environmentCredentials(option: string): Credentials {
  const { env } = process;
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
  if (accessKeyId && secretAccessKey) {
    return { accessKeyId, secretAccessKey, sessionToken: env['AWS_SESSION_TOKEN'] || undefined };
  }
  const message = `${option} requires both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`;
  throw new KeyspanError('KeyspanUsage', message);
}
