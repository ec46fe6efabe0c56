import { signingHeaders, type Credentials } from '../../protocol/aws/signing.js';
import { keepAsThrown } from '../calls/call-errors.js';

/**
 * An access key, or a function that returns one, such as a credential provider of AWS's SDK. The
 * client calls the function for each new connection.
 */
export type CredentialSource = Credentials | (() => Credentials | Promise<Credentials>);

/** The installation's default region, used if an endpoint names none. */
const DEFAULT_REGION = 'us-east-1';

/** Extracts the region from an endpoint, `wss://ADDRESS:PORT/v1/REGION`. */
export const findRegion = ({ pathname }: URL): string | undefined =>
  /^\/(?:v1|p11)\/([a-z0-9-]+)/.exec(pathname)?.[1];

export const parseRegion = (endpoint: URL): string => findRegion(endpoint) ?? DEFAULT_REGION;

/**
 * Signs the WebSocket upgrade request, as an alternative to a client certificate.
 * @throws any error from the credential source
 */
export async function signUpgrade(
  endpoint: string,
  source: CredentialSource,
): Promise<Record<string, string>> {
  const url = new URL(endpoint);
  const request = { method: 'GET', target: url.pathname + url.search, host: url.host };
  const credentials = await readCredentials(source);
  const region = parseRegion(url);
  return signingHeaders(request, { credentials, region, service: 'kms', nowMs: Date.now() });
}

export async function readCredentials(source: CredentialSource): Promise<Credentials> {
  try {
    return typeof source === 'function' ? await source() : source;
  } catch (error) {
    keepAsThrown(error);
    throw error;
  }
}
