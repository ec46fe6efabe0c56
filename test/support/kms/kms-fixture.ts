import type * as sdk from '@aws-sdk/client-kms';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { AuditLog } from '../../../src/audit/audit-log.js';
import { Events } from '../../../src/audit/events.js';
import type { ServiceEvent } from '../../../src/audit/service-event.js';
import { SEAL_START } from '../../../src/core/audit-seal.js';
import type { Call } from '../../../src/core/call.js';
import type { Clock } from '../../../src/core/clock.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newRequestId } from '../../../src/core/ids.js';
import type { IamIdentity } from '../../../src/auth/policies/identities.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { Kms, type KmsDependencies } from '../../../src/aws/kms/kms.js';
import type { KmsSettings } from '../../../src/aws/kms/requests/request.js';
import type { KmsAction } from '../../../src/protocol/aws/kms.js';
import type { VaultDirectory } from '../../../src/core/vault.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import type { Store } from '../../../src/store/store.js';
import type { KmsCaller } from '../../../src/aws/kms/requests/request.js';
import type { ClusterFixture } from '../cluster/cluster-fixture.js';
import { expectValidResponse } from './kms-response.js';
import { silentLog } from '../silent-log.js';
import { SoftwareVault, SoftwareVaults } from './software-vault.js';
import { temporaryDirectory } from '../temporary-directory.js';

export const ACCOUNT = '111122223333';
export const OTHER_ACCOUNT = '444455556666';
export const REGION = 'eu-central-1';

export const makeCaller = (arn: string, region = REGION): KmsCaller => ({
  principal: parsePrincipal(arn),
  region,
});
export const ROOT = makeCaller(`arn:aws:iam::${ACCOUNT}:root`);
/** The same caller in another region. */
export const inRegion = (caller: KmsCaller, region: string): KmsCaller => ({ ...caller, region });
export const OTHER_ROOT = makeCaller(`arn:aws:iam::${OTHER_ACCOUNT}:root`);
export const ALICE = makeCaller(`arn:aws:iam::${ACCOUNT}:user/alice`);

/** The error that KMS returns to callers from other accounts, whether or not the key exists. */
export const undisclosed = (
  { principal }: KmsCaller,
  permission: string,
  on = 'on this resource',
): string =>
  `AccessDeniedException: User: ${principal.arn} is not authorized to perform: ${permission} ` +
  `${on} because the resource does not exist in this Region, no resource-based policies allow ` +
  'access, or a resource-based policy explicitly denies access';

/** The response type of each action in AWS's SDK. Actions without a result are omitted. */
interface SdkAnswers {
  CancelKeyDeletion: sdk.CancelKeyDeletionResponse;
  CreateCustomKeyStore: sdk.CreateCustomKeyStoreResponse;
  CreateGrant: sdk.CreateGrantResponse;
  CreateKey: sdk.CreateKeyResponse;
  Decapsulate: sdk.DecapsulateResponse;
  Decrypt: sdk.DecryptResponse;
  DeleteImportedKeyMaterial: sdk.DeleteImportedKeyMaterialResponse;
  DeriveSharedSecret: sdk.DeriveSharedSecretResponse;
  DescribeCustomKeyStores: sdk.DescribeCustomKeyStoresResponse;
  DescribeKey: sdk.DescribeKeyResponse;
  Encapsulate: sdk.EncapsulateResponse;
  Encrypt: sdk.EncryptResponse;
  GenerateDataKey: sdk.GenerateDataKeyResponse;
  GenerateDataKeyPair: sdk.GenerateDataKeyPairResponse;
  GenerateDataKeyPairWithoutPlaintext: sdk.GenerateDataKeyPairWithoutPlaintextResponse;
  GenerateDataKeyWithoutPlaintext: sdk.GenerateDataKeyWithoutPlaintextResponse;
  GenerateMac: sdk.GenerateMacResponse;
  GenerateRandom: sdk.GenerateRandomResponse;
  GetKeyLastUsage: sdk.GetKeyLastUsageResponse;
  GetKeyPolicy: sdk.GetKeyPolicyResponse;
  GetKeyRotationStatus: sdk.GetKeyRotationStatusResponse;
  GetParametersForImport: sdk.GetParametersForImportResponse;
  GetPublicKey: sdk.GetPublicKeyResponse;
  ImportKeyMaterial: sdk.ImportKeyMaterialResponse;
  ListAliases: sdk.ListAliasesResponse;
  ListGrants: sdk.ListGrantsResponse;
  ListKeyPolicies: sdk.ListKeyPoliciesResponse;
  ListKeyRotations: sdk.ListKeyRotationsResponse;
  ListKeys: sdk.ListKeysResponse;
  ListResourceTags: sdk.ListResourceTagsResponse;
  ListRetirableGrants: sdk.ListGrantsResponse;
  ReEncrypt: sdk.ReEncryptResponse;
  ReplicateKey: sdk.ReplicateKeyResponse;
  RotateKeyOnDemand: sdk.RotateKeyOnDemandResponse;
  ScheduleKeyDeletion: sdk.ScheduleKeyDeletionResponse;
  Sign: sdk.SignResponse;
  Verify: sdk.VerifyResponse;
  VerifyMac: sdk.VerifyMacResponse;
}

/** The SDK's type with all fields required and with timestamps as on the wire. */
type Answered<T> = T extends Date
  ? number
  : T extends Uint8Array | string | number | boolean
    ? T
    : T extends readonly (infer U)[]
      ? Answered<U>[]
      : { [K in keyof T]-?: Answered<NonNullable<T[K]>> };
type Answers = {
  [A in KmsAction]: A extends keyof SdkAnswers ? Answered<SdkAnswers[A]> : object;
};
type KeyMetadata = Answers['CreateKey']['KeyMetadata'];

/** Dependencies that two daemons on one store share. */
const SEALED = { sealer: new Sealer(new InstallationKey(randomBytes(32))), log: silentLog() };

type KmsOptions = Pick<
  Partial<KmsDependencies>,
  'identities' | 'grantDelayMs' | 'attestationRoots' | 'keyStores' | 'step' | 'timeScale' | 'waits'
>;

/** KMS on an in-memory store and software vaults, with a simulated clock that tests can move. */
export class KmsFixture<Vaults extends VaultDirectory = SoftwareVaults> implements AsyncDisposable {
  readonly store: Store;
  readonly vault: ReturnType<Vaults['own']>;
  readonly vaults: Vaults;
  readonly kms: Kms;
  readonly #audit: AuditLog;
  readonly #directory: string;
  readonly #settings: KmsSettings & KmsOptions;
  /** simulated time, its moves back, and how far monotonic time is ahead, in milliseconds */
  readonly time: { simulated: number; rewound: number; ahead: number };

  private constructor(parts: {
    store: Store;
    vaults: Vaults;
    kms: Kms;
    audit: AuditLog;
    directory: string;
    time: { simulated: number; rewound: number; ahead: number };
    settings: KmsSettings & KmsOptions;
  }) {
    this.store = parts.store;
    this.vaults = parts.vaults;
    this.vault = parts.vaults.own(REGION) as ReturnType<Vaults['own']>;
    this.kms = parts.kms;
    this.#audit = parts.audit;
    this.#directory = parts.directory;
    this.time = parts.time;
    this.#settings = parts.settings;
  }

  static async open(
    vaults = new SoftwareVaults(new SoftwareVault()),
    between: (store: Store) => Store = (store) => store,
    settings: KmsSettings & KmsOptions = {},
  ): Promise<KmsFixture> {
    return await KmsFixture.with(between(await MemoryStore.open()), vaults, settings);
  }

  moveClockBack(ms: number): void {
    this.time.simulated -= ms;
    this.time.rewound += ms;
  }

  /** KMS on the HSMs of a real cluster. Disposing of the fixture leaves the cluster running. */
  static onHsms(
    { store, cluster, home }: ClusterFixture,
    settings: KmsSettings & KmsOptions = {},
  ): Promise<KmsFixture<VaultDirectory>> {
    const { vault } = cluster;
    return KmsFixture.with(store, { own: () => vault, byId: () => vault }, settings, home.root);
  }

  private static async with<Vaults extends VaultDirectory>(
    store: Store,
    vaults: Vaults,
    settings: KmsSettings & KmsOptions,
    directory = temporaryDirectory(),
  ): Promise<KmsFixture<Vaults>> {
    const time = { simulated: 1_800_000_000_123, rewound: 0, ahead: 0 };
    const clock: Clock = {
      simulated: () => time.simulated,
      steady: () => time.simulated + time.rewound,
      rewound: () => time.rewound,
      real: Date.now,
      monotonic: () => performance.now() + time.ahead,
    };
    const audit = await AuditLog.open(directory);
    const events = new Events(audit, clock);
    const { grantDelayMs, identities, attestationRoots, keyStores, step, timeScale, waits } =
      settings;
    const given = { grantDelayMs, identities, attestationRoots, keyStores, step, timeScale, waits };
    const parts = { store, vaults, clock, events, settings, ...given };
    const kms = await Kms.open({ ...parts, ...SEALED });
    return new KmsFixture({ store, vaults, kms, audit, directory, time, settings });
  }

  /** KMS whose principals have the given identities, keyed by ARN. */
  static withIdentities(
    known: Readonly<Record<string, Partial<IamIdentity>>>,
  ): Promise<KmsFixture> {
    const nobody: IamIdentity = { policies: [], tags: new Map() };
    return KmsFixture.open(undefined, undefined, {
      identities: { of: ({ arn }) => ({ ...nobody, ...known[arn] }) },
    });
  }

  /** A second daemon's KMS on the same store. */
  async another(others: Pick<KmsDependencies, 'jobs' | 'forward'> = {}): Promise<Kms> {
    const clock: Clock = {
      simulated: () => this.time.simulated,
      steady: () => this.time.simulated + this.time.rewound,
      rewound: () => this.time.rewound,
      real: Date.now,
      monotonic: () => performance.now() + this.time.ahead,
    };
    const events = new Events(this.#audit, clock);
    const { store, vaults } = this;
    const settings = this.#settings;
    const { keyStores, identities } = settings;
    const parts = { store, vaults, clock, events, settings, keyStores, identities };
    return Kms.open({ ...parts, ...SEALED, ...others });
  }

  /** Performs one request; blobs are bytes. */
  async call<A extends KmsAction>(
    action: A,
    params: object = {},
    caller = ROOT,
    kms = this.kms,
  ): Promise<Answers[A]> {
    const answer = await kms.perform(action, params, 'cbor', caller, newCall(), 'test');
    expectValidResponse(action, answer);
    return answer as Answers[A];
  }

  /**
   * Performs a request that must be refused.
   * @returns `code: message`
   */
  async refused(action: string, params: object = {}, caller = ROOT): Promise<string> {
    try {
      await this.kms.perform(action, params, 'cbor', caller, newCall(), 'test');
    } catch (error) {
      const { code, message } = error as { code?: string; message: string };
      return `${code ?? 'no code'}: ${message}`;
    }
    throw new Error(`${action} was not refused`);
  }

  /**
   * Creates a key.
   * @returns its metadata
   */
  async createKey(params: object = {}, caller = ROOT): Promise<KeyMetadata> {
    const { KeyMetadata } = await this.call('CreateKey', params, caller);
    return KeyMetadata;
  }

  /**
   * Stops KMS.
   * @returns the audit lines, without the seal lines
   */
  async auditLines(): Promise<Record<string, unknown>[]> {
    await this.kms[Symbol.asyncDispose]();
    await this.#audit[Symbol.asyncDispose]();
    const text = readFileSync(join(this.#directory, 'audit.jsonl'), 'utf8');
    return text
      .split('\n')
      .filter((line) => line !== '' && !line.startsWith(SEAL_START))
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  }

  /**
   * Stops KMS.
   * @returns the audit records of actions that KMS itself initiated
   */
  async serviceEvents(name: ServiceEvent['action']): Promise<Record<string, unknown>[]> {
    return (await this.auditLines()).filter(({ eventName }) => eventName === name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kms[Symbol.asyncDispose]();
    await this.#audit[Symbol.asyncDispose]();
    await this.store[Symbol.asyncDispose]();
  }
}

/** Its deadline leaves time for an RSA-4096 key on a busy machine. */
export const newCall = (): Call => ({ requestId: newRequestId(), deadline: deadlineIn(150_000) });

/** A policy with the given statements. */
export const makePolicy = (...statements: object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: statements });

export const allow = (arn: string, Action: string | string[] = 'kms:*'): object => ({
  Effect: 'Allow',
  Principal: { AWS: arn },
  Action,
  Resource: '*',
});

export const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8');
