import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import type { HsmSessionAction } from '../../protocol/hsm/session.js';
import { suggestOtherClusters } from '../../installation/other-clusters.js';
import {
  callOperator,
  type OperatorRequest,
  type OperatorResult,
  callLongRunning,
} from '../../installation/operator-client.js';

/** How commands reach the HSMs. */
export interface Transport {
  /** where interactive mode keeps its history, if anywhere */
  readonly historyPath: string | undefined;
  /** whether `--home` may select another installation instead */
  readonly takesHome?: boolean;
  /** Connects before interactive mode starts. */
  open?(cluster: string | undefined): Promise<void>;
  /** The id of the cluster that a command uses if it names none. */
  findDefaultCluster(): Promise<string | undefined>;
  call<A extends HsmSessionAction>(
    action: A,
    params: OperatorRequest<A>,
  ): Promise<OperatorResult<A>>;
  /** Whether the cluster's configuration lets ECDSA sign weak hashes in FIPS mode. */
  allowsWeakHash?(cluster: string | undefined): Promise<boolean>;
  /** The hint for a failed command that named no cluster. */
  suggestOtherClusters?(): Promise<string | undefined>;
  close?(): Promise<void>;
}

/** The operator socket of an installation, which reaches all its clusters. */
export class OperatorTransport implements Transport {
  readonly takesHome = true;
  readonly #home: Home;

  constructor(home?: string) {
    this.#home = findHome(home);
  }

  get historyPath(): string {
    return this.#home.cliHistory;
  }

  async findDefaultCluster(): Promise<string | undefined> {
    return (await callOperator(this.#home, 'Status')).cluster?.id;
  }

  suggestOtherClusters(): Promise<string | undefined> {
    return suggestOtherClusters(this.#home, '--cluster-id');
  }

  call<A extends HsmSessionAction>(
    action: A,
    params: OperatorRequest<A>,
  ): Promise<OperatorResult<A>> {
    return callLongRunning(this.#home, action, params);
  }
}
