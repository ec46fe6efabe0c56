import type { ConnectionSettings } from '../../protocol/xks/https-connection.js';
import type { ProxyAccess } from '../../protocol/xks/signed-request.js';
import type { SavedRun } from './saved-run.js';

/** What `xks check` knows about a proxy. Each optional part lets it test one more clause. */
export interface ProxyPlan {
  readonly access: ProxyAccess;
  readonly settings: ConnectionSettings;
  /** an external key that may encrypt and decrypt test data */
  readonly keyId: string;
  /** a caller and a KMS key that the proxy's authorization allows */
  readonly principal?: string | undefined;
  readonly kmsKey?: string | undefined;
  readonly deniedPrincipal?: string | undefined;
  readonly otherKey?: string | undefined;
  readonly disabledKey?: string | undefined;
  /** a key that may neither encrypt nor decrypt */
  readonly unusableKey?: string | undefined;
  readonly otherAccess?: ProxyAccess | undefined;
  /** a client certificate that the proxy must refuse */
  readonly otherIdentity?: ConnectionSettings['identity'];
  readonly earlier?: SavedRun | undefined;
  /** whether the user has set the load's rate or duration */
  readonly isLoadChosen?: boolean | undefined;
  /** whether a clause that applies, but was not tested in full, fails the check */
  readonly strict?: boolean | undefined;
}
