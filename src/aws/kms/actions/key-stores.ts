import { equalConstantTime, wipe } from '../../../core/bytes.js';
import { joinParts } from '../../../core/commit.js';
import { KeyspanError } from '../../../core/errors.js';
import { newKeyStoreId } from '../../../core/ids.js';
import type {
  KeyStore,
  KeyStoreCheck,
  KeyStoreLocation,
} from '../../../core/key-stores/connector.js';
import { LIMITS } from '../../../core/limits.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { QuotaItem } from '../../../store/quotas.js';
import {
  requireKeyStorePermissions,
  requireNetworkPermissions,
} from '../../../auth/rules/dependent-permissions.js';
import { authorizeAccount, toAccessParts } from '../access/authorize.js';
import { invalid } from '../formats/key-spec.js';
import { simulatedSeconds } from '../records/records.js';
import type {
  KmsActions,
  KmsResponse,
  KmsCaller,
  KmsContext,
  KmsRequest,
} from '../requests/request.js';
import { pageByName } from '../keys/pagination.js';
import {
  changeKeyStorePart,
  connectionState,
  createKeyStorePart,
  deleteKeyStorePart,
  isSamePlace,
  type StoredKeyStore,
} from '../records/key-store-records.js';
import { buildKeyStoreEventData } from '../key-stores/key-store-events.js';
import {
  findKeyStore,
  requireConnection,
  unknownKeyStore,
} from '../key-stores/key-store-lookup.js';
import {
  changedLocation,
  readLocation,
  type GivenLocation,
} from '../key-stores/key-store-params.js';

export const KEY_STORE_ACTIONS = {
  CreateCustomKeyStore: {
    scope: 'account',
    states: 'any',
    quota: 5,
    logs: ['CustomKeyStoreType', 'TrustAnchorCertificate'],
    secondNames: { CloudHsmClusterId: 'clusterId' },
    run: createCustomKeyStore,
  },
  DescribeCustomKeyStores: {
    scope: 'account',
    states: 'any',
    quota: 5,
    run: describeCustomKeyStores,
  },
  UpdateCustomKeyStore: {
    scope: 'account',
    states: 'any',
    quota: 5,
    logs: ['NewCustomKeyStoreName'],
    secondNames: { CloudHsmClusterId: 'clusterId' },
    run: updateCustomKeyStore,
  },
  ConnectCustomKeyStore: { scope: 'account', states: 'any', quota: 5, run: connectCustomKeyStore },
  DisconnectCustomKeyStore: {
    scope: 'account',
    states: 'any',
    quota: 5,
    run: disconnectCustomKeyStore,
  },
  DeleteCustomKeyStore: { scope: 'account', states: 'any', quota: 5, run: deleteCustomKeyStore },
} satisfies KmsActions;

const LIST_LIMIT = 100;

/** As in AWS, repeating the request returns the disconnected store that it created earlier. */
async function createCustomKeyStore(
  kms: KmsContext,
  request: KmsRequest<'CreateCustomKeyStore'>,
): Promise<KmsResponse> {
  authorizeAccount(kms, request);
  const given = readLocation(request.params, request.call.proxyCa);
  try {
    if (given.place.type === 'AWS_CLOUDHSM')
      requireKeyStorePermissions(toAccessParts(kms), request);
    noteEndpointService(kms, request);
    return await kms.connections.runExclusive(() => create(kms, request, given));
  } finally {
    wipe(given.secret);
  }
}

async function create(
  kms: KmsContext,
  { params, caller, call }: KmsRequest<'CreateCustomKeyStore'>,
  { place, secret }: GivenLocation,
): Promise<KmsResponse> {
  const { records, connections } = kms;
  const { CustomKeyStoreName: name } = params;
  const { account } = caller.principal;
  const { region } = caller;
  const same = listKeyStores(kms, caller).find((store) => store.name === name);
  if (same && isRepeated(kms, same, { place, secret })) return { CustomKeyStoreId: same.id };
  if (same) throw nameInUse(name);
  const id = newKeyStoreId();
  const path = KEYSPACE.kmsKeyStore(account, region, id);
  await check(kms, { id, account, region, place, secret, step: 'create' });
  if (place.type === 'AWS_CLOUDHSM') {
    await kms.identities.linkService?.(account, 'cks.kms.amazonaws.com', kms.clock.simulated());
  }
  const secrets = [connections.seal(secret, { path })];
  const createdAt = simulatedSeconds(kms.clock);
  const connection = 'DISCONNECTED';
  const family = findFamily(kms, { id, account, region, place });
  const store = {
    id,
    account,
    region,
    name,
    place,
    family,
    createdAt,
    connection,
    secrets,
  } as const;
  const response = { CustomKeyStoreId: id };
  await records.quotas.add(storeQuota(kms, caller, path), (turn) =>
    records.change(call, joinParts(createKeyStorePart(store, path), turn), response),
  );
  await kms.step?.('key-store.created');
  return response;
}

const listKeyStores = (
  { records }: KmsContext,
  { principal, region }: KmsCaller,
): StoredKeyStore[] => records.keyStores({ account: principal.account, region });

/** Whether a request exactly matches an existing, disconnected store. */
function isRepeated(
  kms: KmsContext,
  store: StoredKeyStore,
  { place, secret }: GivenLocation,
): boolean {
  if (connectionState(store, kms.clock.steady()) !== 'DISCONNECTED') return false;
  const known = kms.connections.decryptSecrets(store);
  try {
    const [current] = known;
    const isSame = current !== undefined && equalConstantTime(current, secret);
    return isSame && isSamePlace(store.place, place);
  } finally {
    wipe(...known);
  }
}

const nameInUse = (name: string): KeyspanError =>
  new KeyspanError(
    'CustomKeyStoreNameInUseException',
    `A custom key store named ${name} already exists.`,
  );

/** @throws what the connector throws, UnsupportedOperationException */
async function check(kms: KmsContext, store: Omit<KeyStoreCheck, 'others'>): Promise<void> {
  const { type } = store.place;
  const others = kms.records
    .keyStores()
    .filter((other) => other.id !== store.id && other.place.type === type);
  await kms.connections.connector(type).check({ ...store, others });
}

const findFamily = ({ connections }: KmsContext, store: KeyStore): string | undefined =>
  connections.connector(store.place.type).findFamily?.(store);

/** AWS's quota of key stores per account and region. */
function storeQuota(kms: KmsContext, caller: KmsCaller, path: string): QuotaItem {
  const max = LIMITS.kms_key_stores_max;
  return {
    kind: `key stores of ${caller.principal.account} in ${caller.region}`,
    path,
    max,
    count: () => listKeyStores(kms, caller).length,
    isCounted: (one) => listKeyStores(kms, caller).some((store) => store.path === one),
    exceeded: () => {
      const message = `An account can have at most ${max} custom key stores in a region.`;
      return new KeyspanError('LimitExceededException', message);
    },
  };
}

/** Lists the key stores, sorted by id. */
async function describeCustomKeyStores(
  kms: KmsContext,
  request: KmsRequest<'DescribeCustomKeyStores'>,
): Promise<KmsResponse> {
  authorizeAccount(kms, request);
  if (kms.waits && !request.call.isPassive) {
    const { items } = selectPage(kms, request);
    await kms.waits.poll(items.flatMap((store) => kms.connections.listSlowSteps(store)));
  }
  const { items, fields } = selectPage(kms, request);
  const nowMs = kms.clock.steady();
  return { CustomKeyStores: items.map((store) => describe(store, nowMs)), ...fields };
}

function selectPage(kms: KmsContext, { caller, params }: KmsRequest<'DescribeCustomKeyStores'>) {
  const { CustomKeyStoreId: id, CustomKeyStoreName: name, Limit = LIST_LIMIT, Marker } = params;
  if (id !== undefined && name !== undefined) {
    throw invalid('You can specify CustomKeyStoreId or CustomKeyStoreName, but not both.', '');
  }
  const all =
    id === undefined ? listKeyStores(kms, caller) : [findKeyStore(kms.records, caller, id)];
  const found = all.filter((store) => name === undefined || store.name === name);
  if (name !== undefined && found.length === 0) throw unknownKeyStore(name);
  return pageByName(found, { Limit, Marker }, (store) => store.id);
}

/** KMS API, CustomKeyStoresListEntry */
function describe(store: StoredKeyStore, nowMs: number): KmsResponse {
  const { id, name, createdAt, failure, place } = store;
  return {
    CustomKeyStoreId: id,
    CustomKeyStoreName: name,
    ConnectionState: connectionState(store, nowMs),
    ...(failure && { ConnectionErrorCode: failure }),
    CreationDate: createdAt,
    CustomKeyStoreType: place.type,
    ...locationFields(place),
  };
}

function locationFields(place: KeyStoreLocation): KmsResponse {
  if (place.type === 'AWS_CLOUDHSM') {
    return { CloudHsmClusterId: place.cluster, TrustAnchorCertificate: place.trustAnchor };
  }
  const { serviceName, serviceOwner } = place;
  return {
    XksProxyConfiguration: {
      Connectivity: place.connectivity,
      AccessKeyId: place.accessKeyId,
      UriEndpoint: place.endpoint,
      UriPath: place.path,
      ...(serviceName !== undefined && { VpcEndpointServiceName: serviceName }),
      ...(serviceOwner !== undefined && { VpcEndpointServiceOwner: serviceOwner }),
    },
  };
}

async function updateCustomKeyStore(
  kms: KmsContext,
  request: KmsRequest<'UpdateCustomKeyStore'>,
): Promise<KmsResponse> {
  authorizeAccount(kms, request);
  noteEndpointService(kms, request);
  return await kms.connections.runExclusive(() => update(kms, request));
}

function noteEndpointService(
  kms: KmsContext,
  request: KmsRequest<'CreateCustomKeyStore' | 'UpdateCustomKeyStore'>,
): void {
  if (request.params.XksProxyVpcEndpointServiceName !== undefined)
    requireNetworkPermissions(toAccessParts(kms), request);
}

type KeyStoreChange = `${'Update' | 'Connect' | 'Disconnect' | 'Delete'}CustomKeyStore`;

/** Finds the key store that an authorized request changes, and names it in the audit record. */
function findStoreToChange(
  kms: KmsContext,
  { caller, params, call }: KmsRequest<KeyStoreChange>,
): StoredKeyStore {
  const store = findKeyStore(kms.records, caller, params.CustomKeyStoreId);
  call.eventData = buildKeyStoreEventData(store);
  return store;
}

async function update(
  kms: KmsContext,
  request: KmsRequest<'UpdateCustomKeyStore'>,
): Promise<KmsResponse> {
  const { caller, params, call } = request;
  const store = findStoreToChange(kms, request);
  const { place, secret, isLight } = changedLocation(store.place, params, call.proxyCa);
  const known = kms.connections.decryptSecrets(store);
  try {
    requireConnection(kms, store, 'DISCONNECTED', ...(isLight ? ['CONNECTED' as const] : []));
    const { NewCustomKeyStoreName: name = store.name } = params;
    const isTaken = listKeyStores(kms, caller).some(
      (one) => one.name === name && one.id !== store.id,
    );
    if (isTaken) throw nameInUse(name);
    const now = secret ?? known[0] ?? new Uint8Array();
    const isMoved = secret !== undefined || !isSamePlace(store.place, place);
    const former = store.place;
    if (isMoved) await check(kms, { ...store, place, secret: now, step: 'update', former });
    const secrets = secret ? [kms.connections.seal(secret, store)] : store.secrets;
    const isRotated = params.XksProxyAuthenticationCredential !== undefined;
    const credentialAt = isRotated ? simulatedSeconds(kms.clock) : store.credentialAt;
    const family = findFamily(kms, { ...store, place }) ?? store.family;
    const changes = { name, place, family, secrets, credentialAt };
    const turn = await kms.records.quotas.guard();
    await kms.records.change(call, joinParts(changeKeyStorePart(store, changes), turn));
    call.eventData = buildKeyStoreEventData(changes);
    if (isMoved) kms.connections.refresh(store);
    return {};
  } finally {
    wipe(secret, ...known);
  }
}

/**
 * Checks whether a store could be updated on this cluster, whatever its connection state is. A
 * repair asks this before it disconnects the store.
 * @throws what UpdateCustomKeyStore would throw
 */
export async function checkCluster(kms: KmsContext, id: string, cluster: string): Promise<void> {
  const store = kms.records.keyStores().find((one) => one.id === id);
  if (!store) throw unknownKeyStore(id);
  const former = store.place;
  const { place } = changedLocation(former, { CustomKeyStoreId: id, CloudHsmClusterId: cluster });
  await check(kms, { ...store, place, former, secret: new Uint8Array(), step: 'update' });
}

/** Starts connecting. The store's connection state later shows the outcome. */
async function connectCustomKeyStore(
  kms: KmsContext,
  request: KmsRequest<'ConnectCustomKeyStore'>,
): Promise<KmsResponse> {
  authorizeAccount(kms, request);
  const { connections, records } = kms;
  const store = findStoreToChange(kms, request);
  requireConnection(kms, store, 'DISCONNECTED', 'CONNECTING', 'CONNECTED');
  if (store.connection === 'CONNECTING' || store.connection === 'CONNECTED') return {};
  const known = connections.decryptSecrets(store);
  try {
    await check(kms, { ...store, secret: known[0] ?? new Uint8Array(), step: 'connect' });
  } finally {
    wipe(...known);
  }
  const connecting = { connection: 'CONNECTING', dueMs: connections.dueMs('connect') } as const;
  await records.change(request.call, changeKeyStorePart(store, connecting));
  await kms.step?.('key-store.connecting');
  connections.begin(store, { fails: kms.faults?.failsLater(request.call.requestId) });
  return {};
}

async function disconnectCustomKeyStore(
  kms: KmsContext,
  request: KmsRequest<'DisconnectCustomKeyStore'>,
): Promise<KmsResponse> {
  authorizeAccount(kms, request);
  const { connections, records } = kms;
  const store = findStoreToChange(kms, request);
  requireConnection(kms, store, 'CONNECTED', 'CONNECTING', 'FAILED');
  const disconnecting = {
    connection: 'DISCONNECTING',
    dueMs: connections.dueMs('disconnect'),
    failure: undefined,
  } as const;
  await records.change(request.call, changeKeyStorePart(store, disconnecting));
  await kms.step?.('key-store.disconnected');
  connections.refresh(store);
  return {};
}

async function deleteCustomKeyStore(
  kms: KmsContext,
  request: KmsRequest<'DeleteCustomKeyStore'>,
): Promise<KmsResponse> {
  authorizeAccount(kms, request);
  const store = findStoreToChange(kms, request);
  requireConnection(kms, store, 'DISCONNECTED');
  // only a connected store can get new keys, and the commit requires the store to be unchanged
  if (await kms.records.hasKeysIn(store.id)) {
    const message = `The custom key store ${store.id} contains KMS keys.`;
    throw new KeyspanError('CustomKeyStoreHasCMKsException', message);
  }
  await kms.records.change(request.call, deleteKeyStorePart(store));
  await kms.step?.('key-store.deleted');
  return {};
}
