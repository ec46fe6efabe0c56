// The connection is already authenticated, so this signer computes no signature. It only tells
// the request handler for whom a request was meant, and stops one that would take another way.
import { describeSigning, usageError } from './request-checks.js';
import type { SdkRequest } from './sdk-types.js';

interface Identity {
  readonly accessKeyId: string;
}

interface IdentityProviders {
  getIdentityProvider(schemeId: string): unknown;
}

interface SigningProperties {
  readonly region: string;
  readonly config: { readonly requestHandler: unknown };
}

const SIGV4 = 'aws.auth#sigv4';

export function createSigningOptions(requestHandler: unknown): object {
  const sign = (
    request: SdkRequest,
    identity: Identity,
    properties: SigningProperties,
  ): SdkRequest => {
    if (properties.config.requestHandler !== requestHandler) {
      throw usageError('awsConfig needs its own requestHandler. Remove yours from the options.');
    }
    request.headers['authorization'] = describeSigning(identity.accessKeyId, properties.region);
    return request;
  };

  const identityProvider = (providers: IdentityProviders): unknown =>
    providers.getIdentityProvider(SIGV4);
  return { httpAuthSchemes: [{ schemeId: SIGV4, identityProvider, signer: { sign } }] };
}
