// Counts the HSMs of the clusters that existed before a run.
import type { Clusters } from '../../../cluster/clusters.js';
import type { Member } from '../../../cluster/records/member.js';
import type { ClusterHistory } from '../../../protocol/keyspan/drill/drill.js';

export type DrilledClusters = Pick<Clusters, 'all'>;

/** An HSM that is still being created counts, because it will serve without another request. */
const willServe = ({ record, isLeaving, hasFailedCreation }: Member): boolean =>
  !isLeaving && record.leaveMs === null && !hasFailedCreation;

export class OlderClusters {
  readonly #clusters: DrilledClusters;
  /** the number of HSMs at the start, by the cluster's id */
  readonly #before: ReadonlyMap<string, number>;
  readonly #withDeletion = new Set<unknown>();

  constructor(clusters: DrilledClusters) {
    this.#clusters = clusters;
    this.#before = new Map(clusters.all.map(({ id }) => [id, this.#countHsms(id)]));
  }

  get histories(): ClusterHistory[] {
    return [...this.#before].map(([id, before]) => ({
      id,
      before,
      left: this.#countHsms(id),
      hasDeletedHsm: this.#withDeletion.has(id),
    }));
  }

  /** Is told of each DeleteHsm of the drilled program that has succeeded. */
  noteDeletion(clusterId: unknown): void {
    this.#withDeletion.add(clusterId);
  }

  #countHsms(id: string): number {
    const cluster = this.#clusters.all.find((candidate) => candidate.id === id);
    return cluster?.members.filter(willServe).length ?? 0;
  }
}
