import type { X509Certificate } from 'node:crypto';
import type { CredentialAttributes } from '../../../audit/api-call.js';
import type { Events } from '../../../audit/events.js';
import type { AuditRules } from '../../../audit/logged-fields.js';
import type { Call } from '../../../core/call.js';
import type { Clock } from '../../../core/clock.js';
import type { CompletionResult } from '../../../core/completion.js';
import type { VaultDirectory } from '../../../core/vault.js';
import type { Identities } from '../../../auth/policies/identities.js';
import type { Principal } from '../../../auth/principal.js';
import type { RequestOrigin } from '../../../auth/request-origin.js';
import type { KmsAction, KmsAnswer, KmsParams } from '../../../protocol/aws/kms.js';
import type { Connections, KeyStoreStep } from '../key-store-connections.js';
import type { RecordCache } from '../cache/record-cache.js';
import type { GrantTokens } from '../tokens/grant-tokens.js';
import type { ImportTokens } from '../tokens/import-tokens.js';
import type { KeyUsage } from '../cache/last-use.js';
import type { StoredKey } from '../records/records.js';
import type { Quota, QuotaSettings, RequestQuotas } from './request-quotas.js';
import type { ApplicationFaults } from '../../../core/faults/application-faults.js';
import type { WrappingKeyRecords } from '../records/wrapping-key-records.js';
import type { RequiredWaits, SlowStep } from '../../../core/tasks/required-waits.js';

/** The caller and its region. The principal's account owns what the request creates. */
export interface KmsCaller {
  readonly principal: Principal;
  readonly region: string;
  /** absent for requests that KMS makes itself */
  readonly origin?: RequestOrigin | undefined;
  /** for the audit log */
  readonly credentials?: CredentialAttributes | undefined;
}

/** AWS behaviour that is off unless configured. */
export interface KmsSettings {
  /** delay until a changed policy or alias takes effect */
  readonly consistencyDelayMs?: number | undefined;
  /** delay until a new key can be found */
  readonly newKeyDelayMs?: number | undefined;
  readonly requestQuotas?: QuotaSettings | undefined;
}

/** Hides what a request has just created, as AWS's eventual consistency can. */
export interface KeyVisibility {
  /** Takes the response to a change, and returns it. */
  noteChange(response: KmsResponse, requestId: string): KmsResponse;
  /**
   * @param alias the name by which the request found the key
   * @throws NotFoundException, KMSInvalidStateException
   */
  require(request: Pick<KmsRequest, 'action' | 'rules'>, key: StoredKey, alias?: string): void;
  /** Returns the key as an action sees it: a new replica is still `Creating`. */
  show(action: string, key: StoredKey): StoredKey;
  /** Makes all new keys visible now. */
  settle(): void;
}

/** Points right after each step of KMS's work, where faults can be injected. */
export type KmsStep =
  | KeyStoreStep
  | 'replication.prepared'
  | 'replication.committed'
  | 'primary.prepared'
  | 'primary.committed'
  | 'import.done'
  | 'expiry.begun'
  | 'expiry.done'
  | 'removal.begun'
  | 'removal.portion'
  | 'removal.done'
  | 'rotation.done';

/** The dependencies of every operation. */
export interface KmsContext {
  readonly records: RecordCache;
  readonly usage: KeyUsage;
  readonly vaults: VaultDirectory;
  /** the connections to custom key stores */
  readonly connections: Connections;
  /** present with `--require-waits` */
  readonly waits?: RequiredWaits | undefined;
  /** how long an on-demand rotation takes, from 0 (instant) to 1 (as on AWS) */
  readonly timeScale: number;
  /** lists the steps that a cluster and its HSMs have in progress */
  readonly listClusterSteps?: ((id: string) => SlowStep[]) | undefined;
  readonly clock: Clock;
  /** audits the actions of KMS itself; requests are audited elsewhere */
  readonly events: Pick<Events, 'serviceEvent'>;
  /** the policies and tags of principals */
  readonly identities: Identities;
  readonly grantTokens: GrantTokens;
  readonly importTokens: ImportTokens;
  readonly wrappingKeys: WrappingKeyRecords;
  /**
   * the delay until grant changes take effect, in milliseconds of simulated time; grant tokens work
   * immediately
   */
  readonly grantDelayMs: number;
  /** whether set-up scripts may rely on the habits of another emulator */
  readonly isStandIn?: boolean | undefined;
  /** absent unless requests are throttled */
  readonly requestQuotas?: RequestQuotas | undefined;
  readonly visibility: KeyVisibility;
  /** called after each step, for fault injection */
  readonly step?: ((name: KmsStep) => Promise<void>) | undefined;
  /** a drill can hide keys and grants, and make key stores unavailable */
  readonly faults?: Pick<ApplicationFaults, 'keys' | 'failsLater'> | undefined;
  /** the trusted root certificates for enclave attestation documents */
  readonly attestationRoots: () => readonly X509Certificate[];
}

/** A validated request. */
export interface KmsRequest<A extends KmsAction = KmsAction> {
  readonly action: A;
  readonly rules: ActionRules;
  readonly params: KmsParams<A>;
  /** the value of CreateKey's tag `_custom_key_material_`, which `params` does not contain */
  readonly customMaterial?: string | undefined;
  readonly caller: KmsCaller;
  readonly call: Call;
  /** the ARN for the audit line, set as soon as it is known */
  resource: string | undefined;
  /** the ARN of the authorized key, even if the resource is an alias */
  key?: string | undefined;
  /** the enclave that the response is encrypted for, as shown in the audit log */
  recipient?: Readonly<Record<string, string>> | undefined;
  /** the key that performed the operation; set once the request can no longer fail */
  used?: StoredKey | undefined;
  /** for ReEncrypt: the key that decrypted */
  usedSource?: StoredKey | undefined;
  /** what the request did in another region, which gets its own audit record */
  related?: RelatedCall | undefined;
  /**
   * For a simulated request, the permission to explain, such as `kms:ReEncryptTo`. The request
   * stops when it reaches that authorization.
   */
  readonly simulated?: string | undefined;
}

/** A call that KMS made in another region for a request. */
export interface RelatedCall {
  readonly request: KmsRequest;
  readonly answer: KmsResponse;
}

/** A response with AWS's field names. Blobs are bytes, and timestamps are seconds since 1970. */
export type KmsResponse = Record<string, unknown>;

/** Actions that are refused in the same key states (src/aws/kms/keys/key.ts). */
export type StateGroup =
  /** never refused */
  | 'any'
  /** cryptographic operations and on-demand rotation */
  | 'use'
  /** EnableKey, DisableKey */
  | 'switch'
  /** tags, aliases, description */
  | 'attach'
  | 'delete'
  | 'grant'
  /** EnableKeyRotation, DisableKeyRotation */
  | 'rotation'
  /** allowed for disabled keys, as in AWS, although AWS's table of key states says otherwise */
  | 'public-key'
  | 'import'
  | 'replicate'
  /** UpdatePrimaryRegion */
  | 'move'
  | 'cancel';

/** The parts of an action's declaration that do not depend on its schema. */
export interface ActionRules extends AuditRules {
  /** what its permission applies to: no key, the keys of the caller's account, or any account's */
  readonly scope: 'account' | 'own key' | 'any key';
  /** the key states in which `requireState` and `requireUse` refuse it */
  readonly states: StateGroup;
  readonly quota: Quota;
  /** for an action that `reads`: only the leader can answer it */
  readonly needsLeader?: true;
  /** data that an HSM rejects is the caller's invalid ciphertext, not an internal error */
  readonly decrypts?: true;
}

/** All that KMS knows about an action, besides its schema in src/protocol/aws/kms.ts. */
export interface Declaration<A extends KmsAction = KmsAction> extends ActionRules {
  readonly logs?: readonly (string & (keyof KmsParams<A> | keyof KmsAnswer<A>))[];
  readonly defaults?: Partial<KmsParams<A>>;
  /**
   * Finds the key, authorizes, checks state and usage, and executes. Called again with the same
   * request after a commit conflict.
   */
  readonly run: (kms: KmsContext, request: KmsRequest<A>) => Promise<KmsResponse>;
  /** rebuilds the response to a repeated request, if it is too long or too secret to store */
  readonly replay?: (
    kms: KmsContext,
    request: KmsRequest<A>,
    kept: CompletionResult,
  ) => KmsResponse;
}
export type KmsActions = { readonly [A in KmsAction]?: Declaration<A> };
