import type {
  CloudHsmLocation,
  KeyStoreLocation,
  KeyStoreType,
  ProxyLocation,
} from '../../../core/key-stores/connector.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { invalid } from '../formats/key-spec.js';

type NewKeyStore = KmsParams<'CreateCustomKeyStore'>;
type KeyStoreChange = KmsParams<'UpdateCustomKeyStore'>;

/** The location and secret of a key store, as given in a request. */
export interface GivenLocation {
  readonly place: KeyStoreLocation;
  readonly secret: Uint8Array;
}

const FIELDS_BY_TYPE = {
  AWS_CLOUDHSM: ['CloudHsmClusterId', 'KeyStorePassword', 'TrustAnchorCertificate'],
  EXTERNAL_KEY_STORE: [
    'XksProxyAuthenticationCredential',
    'XksProxyConnectivity',
    'XksProxyUriEndpoint',
    'XksProxyUriPath',
    'XksProxyVpcEndpointServiceName',
    'XksProxyVpcEndpointServiceOwner',
  ],
} as const satisfies Readonly<Record<KeyStoreType, readonly (keyof NewKeyStore)[]>>;

const otherType = (type: KeyStoreType): KeyStoreType =>
  type === 'AWS_CLOUDHSM' ? 'EXTERNAL_KEY_STORE' : 'AWS_CLOUDHSM';

/** @throws ValidationException for parameters that belong to the other type of key store */
function refuseOthers(params: NewKeyStore | KeyStoreChange, type: KeyStoreType): void {
  const given: Readonly<Record<string, unknown>> = { ...params };
  const wrong = FIELDS_BY_TYPE[otherType(type)].find((name) => given[name] !== undefined);
  if (wrong) throw invalid(`${wrong} is not valid for a custom key store of type ${type}.`);
}

/** @throws ValidationException */
function needed<T>(value: T | undefined, name: string, type: KeyStoreType): T {
  if (value !== undefined) return value;
  throw invalid(`${name} is required for a custom key store of type ${type}.`);
}

/** @throws ValidationException when parameters are missing, or belong to another type */
export function readLocation(params: NewKeyStore, ca?: string): GivenLocation {
  const type = params.CustomKeyStoreType ?? 'AWS_CLOUDHSM';
  refuseOthers(params, type);
  if (type === 'AWS_CLOUDHSM') {
    const cluster = needed(params.CloudHsmClusterId, 'CloudHsmClusterId', type);
    const password = needed(params.KeyStorePassword, 'KeyStorePassword', type);
    const trustAnchor = needed(params.TrustAnchorCertificate, 'TrustAnchorCertificate', type);
    return { place: { type, cluster, trustAnchor }, secret: Buffer.from(password) };
  }
  const credential = 'XksProxyAuthenticationCredential';
  const { AccessKeyId: accessKeyId, RawSecretAccessKey: secret } = needed(
    params[credential],
    credential,
    type,
  );
  const place: ProxyLocation = {
    type,
    connectivity: needed(params.XksProxyConnectivity, 'XksProxyConnectivity', type),
    endpoint: needed(params.XksProxyUriEndpoint, 'XksProxyUriEndpoint', type),
    path: needed(params.XksProxyUriPath, 'XksProxyUriPath', type),
    accessKeyId,
    serviceName: params.XksProxyVpcEndpointServiceName,
    serviceOwner: params.XksProxyVpcEndpointServiceOwner,
    ca,
  };
  return { place: withService(place), secret: Buffer.from(secret) };
}

/**
 * @throws ValidationException unless an endpoint service is given exactly when the connectivity
 * requires one
 */
function withService(place: ProxyLocation): ProxyLocation {
  const { type, connectivity, serviceName, serviceOwner } = place;
  if (connectivity === 'VPC_ENDPOINT_SERVICE') {
    needed(serviceName, 'XksProxyVpcEndpointServiceName', type);
    return place;
  }
  if (serviceName === undefined && serviceOwner === undefined) return place;
  throw invalid(`A VPC endpoint service is not valid with XksProxyConnectivity ${connectivity}.`);
}

/** A key store's location after an update, and the new secret, if there is one. */
export interface ChangedLocation {
  readonly place: KeyStoreLocation;
  readonly secret: Uint8Array | undefined;
  /** whether the change is allowed while the key store is connected */
  readonly isLight: boolean;
}

/** @throws ValidationException for parameters that belong to the other type of key store */
export function changedLocation(
  place: KeyStoreLocation,
  params: KeyStoreChange,
  ca?: string,
): ChangedLocation {
  refuseOthers(params, place.type);
  return place.type === 'AWS_CLOUDHSM'
    ? changedCluster(place, params)
    : changedProxy({ ...place, ca: ca ?? place.ca }, params);
}

function changedCluster(place: CloudHsmLocation, params: KeyStoreChange): ChangedLocation {
  const { CloudHsmClusterId: cluster = place.cluster, KeyStorePassword: password } = params;
  const isLight = params.CloudHsmClusterId === undefined && password === undefined;
  const secret = password === undefined ? undefined : Buffer.from(password);
  return { place: { ...place, cluster }, secret, isLight };
}

function changedProxy(place: ProxyLocation, params: KeyStoreChange): ChangedLocation {
  const { XksProxyAuthenticationCredential: credential } = params;
  const connectivity = params.XksProxyConnectivity ?? place.connectivity;
  const former: Partial<ProxyLocation> = connectivity === 'PUBLIC_ENDPOINT' ? {} : place;
  const changed: ProxyLocation = {
    type: place.type,
    connectivity,
    endpoint: params.XksProxyUriEndpoint ?? place.endpoint,
    path: params.XksProxyUriPath ?? place.path,
    accessKeyId: credential?.AccessKeyId ?? place.accessKeyId,
    serviceName: params.XksProxyVpcEndpointServiceName ?? former.serviceName,
    serviceOwner: params.XksProxyVpcEndpointServiceOwner ?? former.serviceOwner,
    ca: place.ca,
  };
  const heavy = [
    params.XksProxyConnectivity,
    params.XksProxyUriEndpoint,
    params.XksProxyVpcEndpointServiceName,
    params.XksProxyVpcEndpointServiceOwner,
  ];
  return {
    place: withService(changed),
    secret: credential && Buffer.from(credential.RawSecretAccessKey),
    isLight: heavy.every((value) => value === undefined),
  };
}
