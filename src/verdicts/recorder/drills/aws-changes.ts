// Notes what a run's changes to KMS and CloudHSM have done.
import type {
  ApplicationCall,
  KmsResources,
  ListRequest,
} from '../../../core/faults/application-faults.js';
import type { DrillObservation } from '../../../protocol/keyspan/drill/drill.js';
import { AddedResources, isAddingChange } from './added-resources.js';
import { CreatedResources, type Fields } from './created-resources.js';
import { LostGrants } from './lost-grants.js';
import { OlderClusters, type DrilledClusters } from './older-clusters.js';
import { OlderResources } from './older-resources.js';

type Observation = Pick<
  DrillObservation,
  'added' | 'cleanUps' | 'hasSecondGrant' | 'resources' | 'deletedKeys' | 'clusters'
>;

export class AwsChanges {
  readonly older: OlderResources;
  readonly #clusters: OlderClusters;
  readonly #added = new AddedResources();
  readonly #created = new CreatedResources();
  readonly #grants = new LostGrants();

  constructor(kms: KmsResources | undefined, clusters: DrilledClusters) {
    this.older = new OlderResources(kms);
    this.#clusters = new OlderClusters(clusters);
  }

  get observation(): Observation {
    return {
      added: this.#added.counts,
      cleanUps: this.#created.cleanUps,
      hasSecondGrant: this.#grants.hasSecondGrant,
      clusters: this.#clusters.histories,
      ...this.older.observation,
    };
  }

  /**
   * @param options whether the drill will withhold the response
   * @throws the service's error
   */
  async perform(call: ApplicationCall, request: ListRequest, { isLost = false }): Promise<Fields> {
    const { name } = call;
    const perform = (): Promise<object> =>
      isAddingChange(name)
        ? this.#added.perform(name, request, call)
        : request.perform(request.params);
    const result = (await this.older.change(call, perform)) as Fields;
    // the service has validated them
    const params = (request.params ?? {}) as Fields;
    this.#created.note(name, params, result);
    if (name === 'kms:CreateGrant') this.#grants.noteCreation(params, result, { isLost });
    if (name === 'kms:RevokeGrant' || name === 'kms:RetireGrant') this.#grants.noteRemoval(params);
    if (name === 'cloudhsm:DeleteHsm') this.#clusters.noteDeletion(params['ClusterId']);
    return result;
  }
}
