// Refuses a request of the SDK that was meant for another caller, region, service or server.
import { KeyspanError } from '../../core/errors.js';
import { isLoopback } from '../../core/network/server.js';
import { isKmsAction } from '../../protocol/aws/kms.js';
import { toCallerError } from '../calls/call-errors.js';
import type { SdkRequest } from './sdk-types.js';

/** Where the connection leads. */
export interface Destination {
  readonly region: string;
  /** the URLs at which the installation is known to listen */
  listUrls(): readonly string[];
}

export const PLACEHOLDER_KEY = 'KEYSPAN-CONNECTION';
const PLACEHOLDER_HOST = 'websocket.keyspan.invalid';
export const PLACEHOLDER_ENDPOINT = `https://${PLACEHOLDER_HOST}`;

const SIGNING = /Credential=([^/]*)\/[^/]*\/([^/]*)\//;

/** Has the form of SigV4's header, so that the same checks apply if the SDK signs by itself. */
export const describeSigning = (accessKeyId: string, region: string): string =>
  `Unsigned Credential=${accessKeyId}//${region}/`;

export const usageError = (message: string): unknown =>
  toCallerError(new KeyspanError('KeyspanUsage', message));

/** @throws KeyspanError KeyspanUsage for another service's request */
export function requireKmsAction(action: string | undefined): string {
  if (action !== undefined && isKmsAction(action)) return action;
  throw usageError(
    'awsConfig works only for KMS actions that Keyspan knows. Send others over HTTP.',
  );
}

/** @throws KeyspanError KeyspanUsage */
export function requireDestination(request: SdkRequest, destination: Destination): void {
  const [, accessKeyId, region] = SIGNING.exec(request.headers['authorization'] ?? '') ?? [];
  if (accessKeyId !== PLACEHOLDER_KEY) {
    throw usageError(
      "With awsConfig, the caller is the connection's. Give KMSClient no credentials or profile, " +
        'and pass credentials to KeyspanClient.connect instead.',
    );
  }
  if (region !== destination.region) {
    throw usageError(
      `With awsConfig, the region is the connection's, ${destination.region}. For ${region}, ` +
        `connect another KeyspanClient, with KEYSPAN_ENDPOINTS that end in /v1/${region}.`,
    );
  }
  if (request.hostname === PLACEHOLDER_HOST) return;
  const address = toAddress(request);
  if (destination.listUrls().some((url) => toAddress(new URL(url)) === address)) return;
  throw usageError(
    `The endpoint ${address} is not a known address of the connected installation. ` +
      'Remove it from the options of KMSClient, because awsConfig needs no endpoint.',
  );
}

function toAddress({ protocol, hostname, port }: SdkRequest | URL): string {
  const host = isLoopback(hostname) || hostname === '[::1]' ? 'localhost' : hostname;
  return `${host}:${port || (protocol === 'http:' ? 80 : 443)}`;
}
