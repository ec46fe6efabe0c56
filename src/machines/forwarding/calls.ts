// What a follower forwards to the leader.
import type { PeerKind } from '../../auth/known-secret.js';
import { X509Certificate } from 'node:crypto';
import type { ClientChain } from '../../cluster/trust/client-chain.js';
import type { Call, ForwardedOutcome } from '../../core/call.js';
import type { CommitPart } from '../../core/commit.js';
import type { EniCaller } from '../../cluster/users/actions/data-plane.js';
import type { KmsCall } from '../../aws/kms/following.js';
import type { Method, Tunnel } from '../peers/messages.js';
import type { HsmSessionAction } from '../../protocol/hsm/session.js';
import type { OperatorAction, SeedResult } from '../../protocol/keyspan/operator.js';
import type { ServiceViews } from '../../console/views/console-parts.js';
import type { Seed } from '../../operator/seeds/seed-file.js';

/** A `Call` on its way to another machine. */
export interface SentCall extends Pick<Call, 'requestId' | 'entry' | 'identity'> {
  readonly timeoutMs: number;
}

/** A client's certificates in PEM. */
type SentChain = readonly string[] | undefined;

export const sendChain = (chain: ClientChain | undefined): SentChain => chain?.map(String);
export const receiveChain = (chain: SentChain): ClientChain | undefined =>
  chain?.map((pem) => new X509Certificate(pem));

export interface Answer extends ForwardedOutcome {
  readonly result: Record<string, unknown>;
}

export const KMS: Method<Omit<KmsCall, 'call'> & { call: SentCall }, Answer> = { name: 'kms' };

export const HSM_USER: Method<
  {
    action: HsmSessionAction;
    params: Readonly<Record<string, unknown>>;
    caller: Omit<EniCaller, 'call' | 'chain'> & { chain: SentChain };
    call: SentCall;
  },
  /** `user` is the HSM user of a new login */
  Answer & { user?: string | undefined }
> = { name: 'hsm-user' };

/** `file` names a file in the shared directory, which takes the place of `params.path`. */
export const OPERATOR: Method<{ action: OperatorAction; params: object; file?: string }, object> = {
  name: 'operator',
};

/** One of the console's views, for the page at the address `peer`. */
export const VIEW: Method<{ name: keyof ServiceViews; params: object; peer: string }, object> = {
  name: 'view',
};

/** Adds a machine's names to the default cluster's certificate. */
export const CERTIFY: Method<readonly string[], void> = { name: 'certify' };

export const SEED: Method<Seed, SeedResult> = { name: 'seed' };
export const COMMIT: Method<CommitPart, number> = { name: 'commit' };

/** One HTTP request for the AWS endpoint, with what its policies may ask about the connection. */
export const AWS: Tunnel<
  Record<'remoteAddress' | 'localAddress' | 'tlsVersion', string | undefined> & {
    /** only the client's own machine can tell who it is */
    readonly peerKind: PeerKind;
  }
> = {
  tunnel: 'aws',
};

/** Returns once the answer that came through a tunnel may be passed on. */
export const CONFIRM: Method<undefined, void> = { name: 'confirm' };

/** Asks any machine to store the last uses of keys that it has only in memory. */
export const WRITE_USAGE: Method<undefined, void> = { name: 'write-usage' };
