// An application as the trace, its reasons and the check see it, whoever answers its calls.
import type { CloudHsmSettings } from '../protocol/keyspan/cloudhsm-client.js';
import type { P11Attribute } from '../protocol/p11/attributes.js';
import type { P11Request } from '../protocol/p11/codec.js';
import type { Program } from '../protocol/p11/frames.js';
import type { Profile } from '../protocol/p11/mechanism-table.js';

export type Attributes = readonly P11Attribute[] | undefined;

export interface SessionState {
  /** its token's label */
  readonly label: string | undefined;
  /** its token's serial number; only under `--softhsm` */
  readonly serial?: string;
  /** CKU_SO or CKU_USER; undefined if nobody is logged in */
  readonly user: number | undefined;
  /** whether it is a forked child that has not logged in itself */
  readonly lacksOwnLogin?: boolean;
  readonly hsm: string | undefined;
}

/** The state of an application that SoftHSM2 answers. Ask it while a call is being observed. */
export interface SoftHsmView {
  /** whether another library answers in SoftHSM2's place, because of `--module` */
  readonly isOtherLibrary?: boolean;
  /** on all tokens; absent where Keyspan limits it */
  readonly sessionCount?: number;
  findSession(handle: number): SessionState | undefined;
  /** The last Init with a key that succeeded in a session whose call has just failed. */
  findInit(session: number): P11Request | undefined;
  /** The public attributes of an object that the call has used. Never rejects. */
  readObject(session: number, handle: number): Attributes | Promise<Attributes>;
  /** The CKF_ flags of the call's refused mechanism; 0 if SoftHSM2 does not have it. */
  readMechanismFlags(type: number): Promise<number | undefined>;
}

/** A process under `--softhsm`, from its start or fork to C_Finalize, over all its connections. */
export interface Life {
  /** how many calls it has reported, including the one that is being observed */
  readonly records: number;
  /** `at`: the parent's `records` when it forked */
  readonly fork: { readonly parent: Life | undefined; readonly at: number } | undefined;
}

export interface ObservedApplication {
  /** identifies it in the trace */
  readonly id: number;
  readonly program: Program | undefined;
  /** its PYTEST_CURRENT_TEST during the call that is being observed; only under `--softhsm` */
  readonly pytestVariable?: string | undefined;
  readonly life?: Life;
  readonly options: {
    readonly profile: Profile;
    readonly cloudHsm?: CloudHsmSettings | undefined;
  };
  /** set in the `softhsm` profile, and for a program under `--softhsm` */
  readonly softHsm: SoftHsmView | undefined;
  /** The id of a session's cluster. */
  findCluster?(session: number): string | undefined;
  /** Whether a session on a cluster has a login. */
  isLoggedIn?(session: number): boolean;
}

let count = 0;

export const newApplicationId = (): number => ++count;
