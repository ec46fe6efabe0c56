import type { Events } from '../../../audit/events.js';
import type { ClusterUsersOptions } from '../cluster-users.js';
import type { RunningCluster } from '../../running-cluster.js';
import type { ServedCluster } from '../../served-cluster.js';
import type { Secrets } from '../../records/secrets.js';
import type { ClientChain } from '../../trust/client-chain.js';
import type { Call } from '../../../core/call.js';
import type {
  HsmSessionAction,
  HsmSessionParams,
  HsmSessionResults,
} from '../../../protocol/hsm/session.js';
import type { LoginSessions } from './login-sessions.js';

/** The actions of HSM users, independent of the endpoint. */
export type HsmSessionHandlers<Action extends HsmSessionAction = HsmSessionAction> = {
  readonly [A in Action]: (
    params: HsmSessionParams<A>,
    /**
     * has no preferred HSM: HSM users' requests go to the least busy HSM, as they do with
     * CloudHSM's clients
     */
    call: Call,
    /** the certificates of the caller's connection, if it has any */
    chain?: ClientChain,
  ) => Promise<HsmSessionResults[A]>;
};

/** The dependencies of all these actions, of which a follower runs the cryptography. */
export interface LoginContext<C extends ServedCluster> {
  /**
   * Finds the cluster with this id or, without an id, the default cluster.
   * @throws KeyspanError for an unknown cluster
   */
  readonly findCluster: (id: string | undefined) => C;
  readonly events: Pick<Events, 'activationEvent' | 'breachEvent' | 'loginEvent' | 'operatorEvent'>;
  readonly sessions: LoginSessions<C>;
}

export interface UserContext
  extends LoginContext<RunningCluster>, Pick<ClusterUsersOptions, 'activated'> {
  readonly secrets: Pick<
    Secrets,
    'findPassword' | 'getPassword' | 'replacePassword' | 'issueReceipt' | 'isReceipt'
  >;
}
