// Lets AWS's SDK for JavaScript send its KMS requests through a client (../DESIGN.md).
import { KeyspanError } from '../../core/errors.js';
import { PLACEHOLDER_ENDPOINT, PLACEHOLDER_KEY, describeSigning } from './request-checks.js';
import { createRequestHandler, type SdkTransport } from './request-handler.js';
import type { SdkRequest } from './sdk-types.js';

/** Options for the constructor of AWS's `KMSClient`. Always pass the whole object. */
export interface AwsConfig {
  /** the region of the connection */
  readonly region: string;
}

interface IdentityProviders {
  getIdentityProvider(schemeId: string): unknown;
}

interface SigningProperties {
  readonly region: string;
  readonly config: { readonly requestHandler: unknown };
}

const SIGV4 = 'aws.auth#sigv4';

export function createAwsConfig(transport: SdkTransport): AwsConfig {
  const requestHandler = createRequestHandler(transport);
  const config = {
    region: transport.region,
    endpoint: PLACEHOLDER_ENDPOINT,
    requestHandler,
    // `credentials` would silently replace those that the application sets before these options
    credentialDefaultProvider: providePlaceholder,
    httpAuthSchemes: [
      {
        schemeId: SIGV4,
        identityProvider: (providers: IdentityProviders) => providers.getIdentityProvider(SIGV4),
        signer: createSigner(requestHandler),
      },
    ],
  };
  return config;
}

/** A profile stands for other credentials, which the request handler refuses. */
function providePlaceholder({ profile }: { readonly profile?: string }): () => Promise<object> {
  const accessKeyId = profile === undefined ? PLACEHOLDER_KEY : 'profile';
  const credentials = { accessKeyId, secretAccessKey: 'unused' };
  return () => Promise.resolve(credentials);
}

/** Computes no signature, because the connection is already authenticated. */
const createSigner = (requestHandler: unknown) => ({
  sign(
    request: SdkRequest,
    { accessKeyId }: { readonly accessKeyId: string },
    { region, config }: SigningProperties,
  ): Promise<SdkRequest> {
    if (config.requestHandler !== requestHandler) {
      const message = 'awsConfig needs its own requestHandler. Remove yours from the options.';
      return Promise.reject(new KeyspanError('KeyspanUsage', message));
    }
    request.headers['authorization'] = describeSigning(accessKeyId, region);
    return Promise.resolve(request);
  },
});
