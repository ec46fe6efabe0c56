// Lets AWS's SDK for JavaScript send its KMS requests through a client (../DESIGN.md).
import { PLACEHOLDER_ENDPOINT, PLACEHOLDER_KEY } from './request-checks.js';
import { createRequestHandler, type SdkTransport } from './request-handler.js';
import { createSigningOptions } from './signers.js';

/** Options for the constructor of AWS's `KMSClient`. Always pass the whole object. */
export interface AwsConfig {
  /** the region of the connection */
  readonly region: string;
}

export function createAwsConfig(transport: SdkTransport): AwsConfig {
  const requestHandler = createRequestHandler(transport);
  const config = {
    region: transport.region,
    endpoint: PLACEHOLDER_ENDPOINT,
    // the SDK refuses these beside any endpoint, and variables can switch them on
    useFipsEndpoint: false,
    useDualstackEndpoint: false,
    requestHandler,
    // `credentials` would silently replace those that the application sets before these options
    credentialDefaultProvider: providePlaceholder,
    ...createSigningOptions(requestHandler),
  };
  return config;
}

/** A profile stands for other credentials, which the request handler refuses. */
function providePlaceholder({ profile }: { readonly profile?: string }): () => Promise<object> {
  const accessKeyId = profile === undefined ? PLACEHOLDER_KEY : 'profile';
  const credentials = { accessKeyId, secretAccessKey: 'unused' };
  return () => Promise.resolve(credentials);
}
