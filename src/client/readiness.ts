/** Whether a client could send a call now. */
export type Readiness = Ready | NotReady;

export interface Ready {
  readonly isReady: true;
  /** the ENI in use */
  readonly endpoint: string;
}

export interface NotReady {
  readonly isReady: false;
  /**
   * `unreachable`: no ENI answers, because every HSM, the daemon or the network is down. `refused`:
   * the cluster refuses the client's certificate or access key, or the client refuses the cluster's
   * certificate. `no-credentials`: the credential provider has failed, or has not answered.
   * `disk-error`: the daemon's disk refuses to undo a change, so calls that need its store fail.
   * `overloaded`: the client's queue is full. `closed`: `close` was called, which alone is final.
   */
  readonly reason:
    | 'unreachable'
    | 'refused'
    | 'no-credentials'
    | 'disk-error'
    | 'overloaded'
    | 'closed';
  /** the last error of the ENIs or of the credential provider, if there is one */
  readonly cause?: unknown;
}
